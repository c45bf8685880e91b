// Compiles `src` to ES modules in dist/esm and to CommonJS in dist/cjs, both with types.
// dist/edge is a copy of the ES modules that needs no Node.js.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
// TypeScript 7. The package `typescript` is version 6, whose API eslint and some scripts need.
const COMPILER = 'node_modules/@typescript/native/bin/tsc';

rmSync('dist', { recursive: true, force: true });
mkdirSync('dist/cjs', { recursive: true });
writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n');
for (const project of ['tsconfig.esm.json', 'tsconfig.cjs.json']) {
  const { status } = spawnSync(process.execPath, [COMPILER, '-p', project], { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}
cpSync('dist/esm', 'dist/edge', { recursive: true, filter: (path) => !/[\\/](node|browser)$|\.d\.ts$/.test(path) });
renameSync('dist/edge/runtime.edge.js', 'dist/edge/runtime.js');
