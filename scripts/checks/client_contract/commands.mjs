// The input and output of the drivers in JavaScript; see driver.py.
import process from 'node:process';
import { createInterface } from 'node:readline';

export const print = (...words) => process.stdout.write(`${words.join(' ')}\n`);

export async function obey(features, commands) {
  print('ready', features);
  for await (const line of createInterface({ input: process.stdin })) {
    const [id, verb, ...words] = line.split(' ');
    commands[verb](...words).then(
      (value) => print(id, 'ok', typeof value === 'object' ? '' : value),
      (error) => print(id, 'error', error.code ?? error),
    );
  }
  process.exit();
}
