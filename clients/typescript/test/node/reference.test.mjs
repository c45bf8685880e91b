// The reference in the manual must be that of the source.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { PAGE, render } from '../../scripts/reference.mjs';

test('reference is up to date', () => {
  assert.ok(readFileSync(PAGE, 'utf8') === render(), 'run: node clients/typescript/scripts/reference.mjs');
});
