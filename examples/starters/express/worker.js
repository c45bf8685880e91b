// Runs the jobs in a process of their own, so that they never delay a page.
import { work } from 'waxwing-client';
import { jobs } from './jobs.js';

// After SIGTERM, jobs get these seconds to end. The next worker starts the others again.
await work(jobs, { concurrency: 8, grace: process.env.NODE_ENV === 'production' ? 20 : 0 });
process.exit();
