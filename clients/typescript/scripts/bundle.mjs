// Builds the files that nodes serve to pages, each with the packages that it contains, and their
// licences. The files are committed, so that cargo needs no Node.js.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
export const FILE = join(ROOT, '../../crates/web/src/waxwing.js');
export const LIVE_FILE = join(ROOT, '../../crates/web/src/live.js');
export const RENEW_FILE = join(ROOT, '../../crates/web/src/renew.js');

/** The published file of LiveView contains a fork of morphdom, but not its licence. */
const INSIDE = { phoenix_live_view: ['morphdom'] };

/** Changes of LiveView: a pattern, the number of its matches, and their replacement. */
const CHANGES = [
  // An input named `id`, `elements` or `attributes` hides this property of its form.
  [/\b(form|newForm)\.id\b/g, 11, '$1.getAttribute("id")'],
  [/(?<=return )(node)\.id(?=;| \|\|)/g, 2, '$1.getAttribute("id")'],
  [/\b(\w+)\.(elements|attributes)\b/g, 17, 'Reflect.get(Object.getPrototypeOf($1), "$2", $1)'],
  // LiveView has no callback that can skip an element.
  [
    /dom_default\.syncPendingAttrs\(fromEl, toEl\);/g,
    1,
    'if (liveSocket.holds(fromEl, toEl, this.undoRef !== null)) return false; $&',
  ],
  // A patch blurs a select that LiveView takes for changed.
  [/(?<=toEl\.value = fromEl\.value;\s+return )!fromEl\.isEqualNode\(toEl\)/g, 1, '$& && !this.liveSocket.isSameSelect(fromEl, toEl)'],
  // A link waits for the connection, and loads no page.
  [/(?<=!type \|\| )!this\.isConnected\(\) \|\| /g, 1, ''],
  // The user can type on during a submit.
  [/\binput\.readOnly = true;/g, 1, ''],
  // The browser submits a form that has only `phx-change`. After a download, it would stay disabled.
  [/(?<=let externalFormSubmitted = )false/g, 1, 'true'],
  // Commands and replies can have 64-bit ids, which JSON.parse rounds and JSON.stringify refuses.
  [/JSON\.parse(?=\(phxEvent\))/g, 1, 'view.liveSocket.parseJson'],
  [/\bclone(?=\(rawDiff\))/g, 1, 'deepClone'],
];

/** Applies these changes, and exports the class that patches elements. */
const adaptLiveView = {
  name: 'adapt-live-view',
  setup({ onLoad }) {
    onLoad({ filter: /phoenix_live_view\.esm\.js$/ }, ({ path }) => {
      let source = readFileSync(path, 'utf8');
      for (const [pattern, count, replacement] of CHANGES) {
        if (source.match(pattern)?.length !== count) {
          throw new Error(`LiveView does not have ${pattern} ${count} times; update CHANGES`);
        }
        source = source.replace(pattern, replacement);
      }
      return { contents: `${source}\nexport { DOMPatch };` };
    });
  },
};

/** @returns {Promise<string>} */
export const bundle = () =>
  bundleOf('The client of Waxwing for browsers', {
    entryPoints: ['src/browser/index.ts'],
    format: 'esm',
    define: { WAXWING_FILE_URL: 'import.meta.url' },
    // Names stay, so stack traces can be read, and a change of the sources changes few lines.
    minifyWhitespace: true,
    minifySyntax: true,
  });

/** @returns {Promise<string>} */
export const bundleLive = () =>
  bundleOf('The script of Waxwing for live pages', {
    entryPoints: ['live-script/index.ts'],
    plugins: [adaptLiveView],
    format: 'iife',
    minify: true,
  });

/** @returns {Promise<string>} */
export const bundleRenew = () =>
  bundleOf('The script of Waxwing for event streams', {
    entryPoints: ['renew-script/index.ts'],
    format: 'iife',
    minify: true,
  });

async function bundleOf(title, options) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: ROOT,
    bundle: true,
    target: 'es2020',
    lineLimit: 200,
    preserveSymlinks: true,
    metafile: true,
    write: false,
    ...options,
  });
  const packageOf = (path) => /^node_modules\/((@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [];
  const packages = new Set(Object.keys(metafile.inputs).flatMap(packageOf));
  const notices = [...packages].sort().flatMap((name) => [
    `It contains ${name} ${JSON.parse(read(name, /^package\.json$/)).version}:`,
    read(name, /^LICENSE/),
    ...(INSIDE[name] ?? []).flatMap((it) => [`${name} contains ${it}:`, read(it, /^LICENSE/)]),
  ]);
  const own = `${title}, built with \`npm run bundle\` in clients/typescript.
Licensed under the Apache License, Version 2.0: https://www.apache.org/licenses/LICENSE-2.0`;
  return `/*!\n${[own, ...notices].join('\n\n')}\n*/\n${outputFiles[0].text}`;
}

/** Reads the file of a package whose name matches. */
function read(name, pattern) {
  const folder = join(ROOT, 'node_modules', name);
  const file = readdirSync(folder).find((it) => pattern.test(it));
  return readFileSync(join(folder, file), 'utf8').trim();
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(FILE, await bundle());
  writeFileSync(RENEW_FILE, await bundleRenew());
  const live = await bundleLive();
  writeFileSync(LIVE_FILE, live);
  writeFileSync(`${LIVE_FILE}.gz`, gzipSync(live, { level: 9 }));
}
