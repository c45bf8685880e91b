// The reporter `spec`, followed by the skipped tests in the form that `cargo xtask ci` copies into
// its summary.
import { basename } from 'node:path';
import { compose } from 'node:stream';
import { spec } from 'node:test/reporters';

export default async function* report(events) {
  const skipped = [];
  async function* collectSkipped() {
    for await (const event of events) {
      if (event.type === 'test:pass' && event.data.skip) skipped.push(event.data);
      yield event;
    }
  }
  yield* compose(collectSkipped(), new spec());
  for (const { file, name, skip } of skipped) {
    yield `${basename(file)}: ${name}: not run (${skip === true ? 'skipped' : skip})\n`;
  }
}
