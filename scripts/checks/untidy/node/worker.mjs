import { work } from "waxwing-client";
import { jobs } from "./jobs.mjs";

await work(jobs, { grace: 1 });
process.exit();
