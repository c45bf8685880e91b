// Writes src/node/proto.ts: the messages that the client needs, with functions that write and read them.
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

const methods = Object.entries(METHODS).flatMap(([service, names]) =>
  names.map((name) => root.lookupService(`${PACKAGE}.${service}`).methods[name]),
);

/** The messages that these types contain, themselves included. */
function reachable(types) {
  const found = new Set(types);
  for (const type of found) {
    for (const { resolvedType } of type.fieldsArray) if (resolvedType instanceof protobuf.Type) found.add(resolvedType);
  }
  return [...found];
}
const written = reachable(methods.map((method) => method.resolvedRequestType));
const read = reachable(methods.map((method) => method.resolvedResponseType));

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

const declaration = (type) =>
  `export interface ${type.name} {\n${type.fieldsArray.map((field) => `  ${member(field)}\n`).join('')}}\n`;

const isMessage = (field) => field.resolvedType instanceof protobuf.Type;
const enumNames = (field) => field.resolvedType instanceof protobuf.Enum && Object.keys(field.resolvedType.values);

/** The number and the wire type of a field. Throws for kinds of fields that the protocol does not use yet. */
function tag(field) {
  const isDelimited = isMessage(field) || ['string', 'bytes'].includes(field.type);
  const isVarint = !field.repeated && (enumNames(field) || /^(bool|u?int(32|64))$/.test(field.type));
  const isPlainMap = field.keyType === 'string' && field.type === 'string';
  if (field.map ? !isPlainMap : !isDelimited && !isVarint) throw new Error(`${field.fullName}: unsupported type`);
  return field.id * 8 + (isDelimited ? 2 : 0);
}

function writeField(field) {
  const [name, start] = [`it.${field.name}`, `writer.uint32(${tag(field)})`];
  const write = (value) => {
    if (isMessage(field)) return `write${field.resolvedType.name}(${start}.fork(), ${value}).ldelim();`;
    if (enumNames(field)) return `${start}.int32(${JSON.stringify(field.resolvedType.values)}[${value}]);`;
    if (field.type.endsWith('64')) return `${start}.${field.type}(Math.min(${value}, Number.MAX_SAFE_INTEGER));`;
    return `${start}.${field.type}(${field.type === 'string' ? `String(${value})` : value});`;
  };
  if (field.map) return `if (${name}) writeMap(writer, ${tag(field)}, ${name});`;
  if (field.repeated) return `if (${name}) for (const item of ${name}) ${write('item!')}`;
  const isSet = field.partOf ? `${name} != null` : field.type === 'string' ? `${name} != null && ${name} !== ''` : name;
  return `if (${isSet}) ${write(name)}`;
}

function readField(field) {
  const [name, names] = [`it.${field.name}`, enumNames(field)];
  let value = `reader.${field.type}()`;
  if (isMessage(field)) value = `read${field.resolvedType.name}(reader, reader.uint32() + reader.pos)`;
  else if (names) value = `(${JSON.stringify(field.resolvedType.valuesById)} as any)[reader.int32()] ?? '${names[0]}'`;
  else if (field.type.endsWith('64')) value = `toNumber(${value})`;
  else if (field.type === 'bytes') value = 'readBytes(reader)';
  const statement = field.map ? `readEntry(reader, ${name})` : field.repeated ? `${name}.push(${value})` : `${name} = ${value}`;
  return `case ${tag(field)}: ${statement}; break;`;
}

function defaultOf(field) {
  if (field.map || field.repeated) return field.map ? '{}' : '[]';
  if (field.partOf || isMessage(field)) return field.partOf ? 'undefined' : 'null';
  if (enumNames(field)) return `'${enumNames(field)[0]}'`;
  return { string: "''", bytes: 'EMPTY', bool: 'false' }[field.type] ?? '0';
}

const writing = ({ name, fieldsArray: fields }) => `
function write${name}(writer: Writer, ${fields.length > 0 ? 'it' : '_'}: DeepPartial<${name}>): Writer {
${fields.map((field) => `  ${writeField(field)}\n`).join('')}  return writer;
}
`;

const reading = ({ name, fieldsArray: fields }) => `
function read${name}(reader: Reader, end: number): ${name} {
  const it: ${name} = { ${fields.map((field) => `${field.name}: ${defaultOf(field)}`).join(', ')} };
  for (let tag; reader.pos < end;) switch ((tag = reader.uint32())) {
${fields.map((field) => `    ${readField(field)}\n`).join('')}    default: reader.skipType(tag & 7);
  }
  return it;
}
`;

const callName = ({ name }) => name[0].toLowerCase() + name.slice(1);
const call = (method) => `  ${callName(method)}: [${method.requestType}, ${method.responseType}];\n`;
const entry = (method) =>
  `  ${callName(method)}: { path: '/${PACKAGE}.${method.parent.name}/${method.name}', ` +
  `write: write${method.requestType}, read: read${method.responseType} },\n`;

const text = `// Written by \`npm run proto\` from the files in proto/waxwing/v1. Do not change it by hand.
/* eslint-disable */
import { EMPTY, readBytes, readEntry, toNumber, writeMap, type DeepPartial, type Method, type Reader, type Writer } from './wire.js';

/** Requests and answers, by method. */
export interface Calls {
${methods.map(call).join('')}}

export const methods: { [Name in keyof Calls]: Method<Calls[Name][0], Calls[Name][1]> } = {
${methods.map(entry).join('')}};

${[...new Set([...written, ...read])].map(declaration).join('\n')}${written.map(writing).join('')}${read.map(reading).join('')}`;

if (process.argv[2] === '--print') process.stdout.write(text);
else writeFileSync(new URL('../src/node/proto.ts', import.meta.url), text);
