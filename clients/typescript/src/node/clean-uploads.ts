#!/usr/bin/env node
// The command `waxwing-clean-uploads [FOLDER]`, which runs `cleanUploads` for a `diskStorage`.
import { existsSync } from 'node:fs';
import { cleanUploads, configureUploads, diskStorage } from '../live/uploads.js';

const [folder = 'uploads', ...more] = process.argv.slice(2);
if (more.length > 0 || folder.startsWith('-')) {
  console.error('usage: waxwing-clean-uploads [FOLDER]');
  process.exit(2);
}
if (!existsSync(folder)) console.warn(`waxwing: ${folder} does not exist; pass the folder of diskStorage`);
configureUploads({ storage: diskStorage(folder) });
void cleanUploads().then((count) => console.log(`Deleted uploads: ${count}`));
