// Compiles `src` to ES modules in dist/esm and to CommonJS in dist/cjs, both with types.
// dist/edge is a copy of the ES modules that needs no Node.js.
// With `--quick`, esbuild writes the code, and no types are checked.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const compiler = createRequire(import.meta.url).resolve('typescript/bin/tsc');

function compile(...args) {
  const { status } = spawnSync(process.execPath, [compiler, '-p', ...args], { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}

rmSync('dist', { recursive: true, force: true });
mkdirSync('dist/cjs', { recursive: true });
writeFileSync('dist/cjs/package.json', '{ "type": "commonjs" }\n');
if (process.argv.includes('--quick')) {
  compile('tsconfig.esm.json', '--noCheck', '--emitDeclarationOnly');
  cpSync('dist/esm', 'dist/cjs', { recursive: true });
  const { build } = await import('esbuild');
  // CommonJS loads the client for gRPC with `require`, as the compiler's output does.
  for (const format of ['esm', 'cjs']) {
    const supported = { 'dynamic-import': format === 'esm' };
    const options = { format, supported, platform: 'node', target: 'es2022' };
    await build({ entryPoints: ['src/**/*.ts'], outdir: `dist/${format}`, ...options });
  }
} else {
  compile('tsconfig.esm.json');
  compile('tsconfig.cjs.json');
}
cpSync('dist/esm', 'dist/edge', { recursive: true, filter: (path) => !/[\\/](node|browser)$|\.d\.ts$/.test(path) });
renameSync('dist/edge/runtime.edge.js', 'dist/edge/runtime.js');
