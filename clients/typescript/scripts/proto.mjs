// Writes src/node/proto.ts: the protocol definitions that the client needs, with their types.
// Prints them instead if the argument is `--print`.
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

const METHODS = {
  Session: ['Open'],
  PubSub: ['History'],
  Presence: ['List'],
  Control: ['AcquireLease', 'RenewLease', 'ReleaseLease', 'RemoveUser'],
};
const PACKAGE = 'waxwing.v1';
const SCALARS = { string: 'string', bytes: 'Buffer', bool: 'boolean' }; // all others are numbers

const folder = fileURLToPath(new URL('../../../proto/', import.meta.url));
const root = new protobuf.Root();
root.resolvePath = (_, target) => (target.startsWith('google/') ? target : folder + target);
root.loadSync(['session', 'pubsub', 'presence', 'control'].map((name) => `waxwing/v1/${name}.proto`));
root.resolveAll();

// Removes what the methods do not use, so that the package stays small.
const used = new Set();
function use(type) {
  if (!type || used.has(type)) return;
  used.add(type);
  for (const field of type.fieldsArray ?? []) use(field.resolvedType);
  if (type.parent instanceof protobuf.Type) use(type.parent);
}
for (const [service, names] of Object.entries(METHODS)) {
  const found = root.lookupService(`${PACKAGE}.${service}`);
  used.add(found);
  for (const method of [...found.methodsArray]) {
    if (!names.includes(method.name)) found.remove(method);
    else [method.resolvedRequestType, method.resolvedResponseType].forEach(use);
  }
}
const types = [];
function prune(space) {
  for (const part of [...(space.nestedArray ?? [])]) {
    if (part.constructor === protobuf.Namespace) prune(part);
    else if (!used.has(part)) space.remove(part);
    else {
      types.push(part);
      prune(part);
    }
  }
}
prune(root);

function fieldType(field) {
  if (field.resolvedType instanceof protobuf.Enum)
    return Object.keys(field.resolvedType.values)
      .map((name) => `'${name}'`)
      .join(' | ');
  return field.resolvedType?.name ?? SCALARS[field.type] ?? 'number';
}

function member(field) {
  const type = fieldType(field);
  if (field.map) return `${field.name}: Record<string, ${type}>;`;
  if (field.repeated) return `${field.name}: ${type.includes('|') ? `(${type})` : type}[];`;
  if (field.partOf) return `${field.name}?: ${type};`;
  return `${field.name}: ${type}${field.resolvedType instanceof protobuf.Type ? ' | null' : ''};`;
}

function declaration(type) {
  const members = type.fieldsArray.map(member);
  for (const { name, fieldsArray, isProto3Optional } of type.oneofsArray) {
    if (!isProto3Optional)
      members.push(`${name}?: ${fieldsArray.map((field) => `'${field.name}'`).join(' | ')};`);
  }
  return `export interface ${type.name} {\n${members.map((line) => `  ${line}\n`).join('')}}\n`;
}

const messages = types.filter((type) => type instanceof protobuf.Type);
const { google, waxwing } = root.toJSON().nested;
const definitions = Object.entries(waxwing.nested.v1.nested).map(
  ([name, type]) => `${name}: ${JSON.stringify(type)},\n`,
);
const text = `// Written by \`npm run proto\` from the files in proto/waxwing/v1. Do not change it by hand.
/* eslint-disable */

const google = ${JSON.stringify(google)};
const v1 = {
${definitions.join('')}};
export const definitions = { nested: { google, waxwing: { nested: { v1: { nested: v1 } } } } };

${messages.map(declaration).join('\n')}`;

if (process.argv[2] === '--print') process.stdout.write(text);
else writeFileSync(new URL('../src/node/proto.ts', import.meta.url), text);
