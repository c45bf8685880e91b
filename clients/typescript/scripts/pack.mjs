// Writes the package as a tarball, quickly and without changing this folder. It installs only what
// the build needs. The starters of `waxwing new` use it.
//
//   node clients/typescript/scripts/pack.mjs waxwing-client.tgz
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const [target] = process.argv.slice(2);
if (!target?.endsWith('.tgz')) {
  console.error('usage: pack.mjs FILE.tgz');
  process.exit(2);
}
const source = fileURLToPath(new URL('..', import.meta.url));
const cwd = mkdtempSync(join(tmpdir(), 'waxwing-client-'));
process.on('exit', () => rmSync(cwd, { recursive: true, force: true }));
const run = (command, ...args) => execFileSync(command, args, { cwd, encoding: 'utf8' });

const filter = (path) => !['node_modules', 'dist', 'test'].includes(basename(path));
cpSync(source, cwd, { recursive: true, filter });
const manifest = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'));
const isTool = ([name]) => /^@(typescript|types)\//.test(name);
const tools = Object.entries(manifest.devDependencies).filter(isTool);
// Without scripts, npm does not build the package a second time.
const reduced = { ...manifest, scripts: undefined, devDependencies: Object.fromEntries(tools) };
writeFileSync(join(cwd, 'package.json'), JSON.stringify(reduced, null, 2));

if (existsSync(join(source, 'node_modules/@typescript/native'))) {
  symlinkSync(join(source, 'node_modules'), join(cwd, 'node_modules'));
} else {
  run('npm', 'install', '--include=dev', '--ignore-scripts', '--prefer-offline', '--no-audit');
}
run(process.execPath, 'scripts/build.mjs');
cpSync(join(cwd, run('npm', 'pack', '--loglevel=warn').trim()), target);
