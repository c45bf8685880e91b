// The files of `diskStorage`. The package creates each key, so no path comes from a user.
import { mkdir, open, readdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

function ignoreMissing(error: { code?: string } & Error): undefined {
  if (error.code !== 'ENOENT') throw error;
}

export async function put(folder: string, key: string, chunks: AsyncIterable<Uint8Array>) {
  const path = join(folder, key);
  const create = () => mkdir(dirname(path), { recursive: true }).then(() => open(path, 'wx', 0o640));
  // Another request can remove the empty directory between the two steps.
  const file = (await create().catch(ignoreMissing)) ?? (await create());
  await writeFile(file, chunks).finally(() => file.close());
}

export const get = (folder: string, key: string): Promise<Uint8Array> => readFile(join(folder, key));

export async function remove(folder: string, key: string): Promise<void> {
  await rm(join(folder, key), { force: true });
  // This fails while the directory has other files.
  await rmdir(dirname(join(folder, key))).catch(() => {});
}

export async function list(folder: string, prefix: string): Promise<string[]> {
  const entries = await readdir(join(folder, prefix), { withFileTypes: true }).catch(ignoreMissing);
  const keys: string[] = [];
  for (const entry of entries ?? []) {
    const key = prefix + entry.name;
    keys.push(...(entry.isDirectory() ? await list(folder, `${key}/`) : [key]));
  }
  return keys;
}
