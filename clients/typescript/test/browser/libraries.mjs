// Turbo and htmx for the backends of the tests. The cookie `library` chooses the script of a page.
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { html } from 'waxwing-client';

/** Backends serve this folder as /modules. */
export const MODULES = fileURLToPath(new URL('../../../../scripts/checks/node_modules', import.meta.url));

export const LIBRARIES = {
  'htmx-2': html`<script src="/modules/htmx-2/dist/htmx.js"></script>`,
  'htmx-4': html`<script src="/modules/htmx.org/dist/htmx.js"></script>`,
  turbo: html`<script type="module" src="/modules/@hotwired/turbo/dist/turbo.es2017-esm.js"></script>`,
};

/** Why tests with these libraries can't run, or `false`. */
export const noLibraries = !existsSync(`${MODULES}/htmx-2`) && !process.env.CI && 'run npm ci in scripts/checks';

export const cookiesOf = ({ headers }) =>
  Object.fromEntries((headers.cookie ?? '').split('; ').map((cookie) => cookie.split('=')));
