// Follows the files of keys and certificates. Invariant: a bad file never replaces a good value.
import { reasonOf } from './input.js';
import { runtime } from './runtime.js';

type Files = (string | undefined)[];

/** Returns a function that calls `load` again if a file has changed. Only the first load throws. */
export function fromFiles<Value>(
  files: Files,
  load: (files: Files, isFirst: boolean) => Value,
  warn: (text: string) => void,
): () => Value {
  const paths = files.map((file) => file && runtime.regularFile?.(file));
  const followed = files.every((file, at) => !file || paths[at]) ? paths.flatMap((path) => path || []) : [];
  let seen = followed.map(contentOf);
  let value = load(files, true);
  return () => {
    const contents = followed.map(contentOf);
    if (contents.every((content, at) => content === seen[at])) return value;
    seen = contents;
    try {
      const loaded = contents.every((content) => content?.trim() !== '') && load(paths, false);
      if (!loaded) throw new Error('a file is empty');
      value = loaded;
    } catch (error) {
      warn(`the client keeps the last good content of ${followed.join(', ')}: ${reasonOf(error)}`);
    }
    return value;
  };
}

function contentOf(path: string): string | undefined {
  try {
    return runtime.readFile(path);
  } catch {
    return undefined;
  }
}
