// Builds the file that nodes serve as /v1/waxwing.js: the client for browsers with the packages that
// it contains, and their licences. The file is committed, so that cargo needs no Node.js.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
export const FILE = join(ROOT, '../../crates/web/src/waxwing.js');

/** @returns {Promise<string>} */
export async function bundle() {
  const { outputFiles, metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: ['src/browser/index.ts'],
    bundle: true,
    format: 'esm',
    target: 'es2020',
    define: { WAXWING_FILE_URL: 'import.meta.url' },
    // Names stay, so stack traces can be read, and a change of the sources changes few lines.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    preserveSymlinks: true,
    metafile: true,
    write: false,
  });
  const packages = new Set(Object.keys(metafile.inputs).flatMap((path) => /^node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
  const notices = [...packages].sort().map((folder) => {
    const { name, version } = JSON.parse(readFileSync(join(ROOT, folder, 'package.json'), 'utf8'));
    return `It contains ${name} ${version}:\n\n${readFileSync(join(ROOT, folder, 'LICENSE.md'), 'utf8').trim()}`;
  });
  const own = `The client of Waxwing for browsers, built with \`npm run bundle\` in clients/typescript.
Licensed under the Apache License, Version 2.0: https://www.apache.org/licenses/LICENSE-2.0`;
  return `/*!\n${[own, ...notices].join('\n\n')}\n*/\n${outputFiles[0].text}`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync(FILE, await bundle());
