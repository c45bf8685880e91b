// The reporter `spec`, followed by the time of each file, and by the skipped tests in the form that
// `cargo xtask ci` copies into its summary.
import { basename, relative } from 'node:path';
import { compose } from 'node:stream';
import { spec } from 'node:test/reporters';

export default async function* report(events) {
  const [files, skipped] = [[], []];
  async function* collect() {
    for await (const event of events) {
      if (event.type === 'test:pass' && event.data.skip) skipped.push(event.data);
      if (event.type === 'test:summary' && event.data.file) files.push(event.data);
      yield event;
    }
  }
  yield* compose(collect(), new spec());
  for (const { file, duration_ms } of files.sort((a, b) => b.duration_ms - a.duration_ms)) {
    yield `${(duration_ms / 1000).toFixed(1).padStart(6)} s ${relative('.', file)}\n`;
  }
  for (const { file, name, skip } of skipped) {
    yield `${basename(file)}: ${name}: not run (${skip === true ? 'skipped' : skip})\n`;
  }
}
