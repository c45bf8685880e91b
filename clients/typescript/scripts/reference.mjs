// Writes docs/reference/typescript.md from the declarations and comments of the package.
//
//   node clients/typescript/scripts/reference.mjs
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

const inPackage = (/** @type {string} */ path) => fileURLToPath(new URL(`../${path}`, import.meta.url));

export const PAGE = inPackage('../../docs/reference/typescript.md');
const HEAD = `# TypeScript package

These are the items of the package \`waxwing-client\`. [Clients](../clients.md#nodejs),
[Express and Next.js](../recipes/node.md) and the [client for pages](../browsers.md) show
their use. \`clients/typescript/scripts/reference.mjs\` generates this page from the source.
`;

/** Returns the page, with a table for each entry of `exports` in package.json. */
export function render() {
  const { name, exports } = JSON.parse(readFileSync(inPackage('package.json'), 'utf8'));
  const entries = Object.entries(exports)
    .filter(([, builds]) => builds.import)
    .map(([path, builds]) => ({
      heading: name + path.slice(1),
      file: inPackage(builds.import.default.replace('dist/esm', 'src').replace(/js$/, 'ts')),
    }));
  const options = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext, types: [], noLib: true };
  const program = ts.createProgram(
    entries.map(({ file }) => file),
    options,
  );
  const checker = program.getTypeChecker();
  const tables = entries.map(({ heading, file }) => {
    const rows = checker
      .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))
      .map((item) => (item.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(item) : item))
      .sort((a, b) => isPlainType(a) - isPlainType(b))
      .flatMap((item) => item.declarations.filter((it) => !isImplementation(it, item)).flatMap(rowsOf))
      .map(([signature, text]) => `| ${[`\`${signature}\``, text].map((it) => it.replaceAll('|', '\\|')).join(' | ')} |`);
    return `## ${heading}\n\n| Item | Description |\n| --- | --- |\n${rows.join('\n')}\n`;
  });
  return [HEAD, ...tables].join('\n');
}

/** Functions and classes come first. @param {ts.Symbol} item */
function isPlainType(item) {
  return Number(!(item.flags & ts.SymbolFlags.Value));
}

/** Whether this is the body of an overloaded function. @param {ts.Declaration} node @param {ts.Symbol} item */
function isImplementation(node, item) {
  return item.declarations.length > 1 && ts.isFunctionDeclaration(node) && node.body !== undefined;
}

/** Returns signature and text of an item, and of each of its methods. @param {ts.Declaration} node */
function rowsOf(node) {
  if (ts.isFunctionDeclaration(node)) return [[signatureOf(node), commentOf(node)]];
  const name = node.name.getText();
  if (ts.isVariableDeclaration(node)) return [[`${name}: ${sourceOf(node.type)}`, commentOf(node)]];
  if (ts.isTypeAliasDeclaration(node)) {
    const cases = ts.isUnionTypeNode(node.type) ? node.type.types.map(caseOf) : [];
    if (cases.length > 0 && cases.every(Boolean)) return [[name, lines(commentOf(node), ...cases)]];
    return [[`${name} = ${sourceOf(node.type)}`, commentOf(node)]];
  }
  const { members = [], heritageClauses = [] } = node;
  const all = members.flatMap((it) => (ts.isConstructorDeclaration(it) ? propertiesOf(it) : [it])).filter(isPublic);
  const isMethod = (it) => ts.isMethodDeclaration(it) || ts.isMethodSignature(it);
  const fields = all.filter((it) => !isMethod(it));
  const plain = fields.filter((it) => !commentOf(it)).map((it) => `\`${fieldOf(it)}\``);
  const explained = fields.filter(commentOf).map((it) => `\`${fieldOf(it)}\`: ${commentOf(it)}`);
  const parents = ts.isInterfaceDeclaration(node) ? heritageClauses.map(sourceOf) : [];
  return [
    [[name, ...parents].join(' '), lines(commentOf(node), plain.join(', '), ...explained)],
    ...all.filter(isMethod).map((it) => [`${name}.${signatureOf(it)}`, commentOf(it)]),
  ];
}

/** @param {ts.ConstructorDeclaration} node */
function propertiesOf(node) {
  return node.parameters.filter((it) => ts.isParameterPropertyDeclaration(it, node));
}

/** @param {ts.Declaration} node */
function isPublic(node) {
  const hidden = ts.ModifierFlags.NonPublicAccessibilityModifier | ts.ModifierFlags.Override;
  const isInternal = ts.getJSDocTags(node).some((tag) => tag.tagName.text === 'internal');
  return node.name && ts.isIdentifier(node.name) && !(ts.getCombinedModifierFlags(node) & hidden) && !isInternal;
}

/** @param {ts.SignatureDeclaration} node */
function signatureOf(node) {
  const parameters = node.parameters.map((it) => {
    const name = `${it.dotDotDotToken ? '...' : ''}${ts.isIdentifier(it.name) ? it.name.text : 'options'}`;
    const text = name + (it.questionToken || it.initializer ? '?' : '');
    // Editors show the other types.
    const isShown = it.type && /options|args|listener/.test(name);
    return isShown ? `${text}: ${sourceOf(it.type)}` : text;
  });
  const result = node.type && !sourceOf(node.type).endsWith('void') ? `: ${sourceOf(node.type)}` : '';
  return `${node.name.getText()}(${parameters.join(', ')})${result}`;
}

/** The name of a field, with its value if that is one text. @param {ts.PropertyDeclaration} node */
function fieldOf({ name, questionToken, type, initializer }) {
  const value = type ?? initializer;
  const isChoice = value && /^'[^']*'( \| '[^']*')*$/.test(sourceOf(value));
  return `${name.getText()}${questionToken ? '?' : ''}${isChoice ? `: ${sourceOf(value)}` : ''}`;
}

/** A member of a union with its comment, or nothing if it has none. @param {ts.TypeNode} node */
function caseOf(node) {
  const [, comment] = /\/\*\*((?:(?!\*\/)[^])*)\*\/\s*\|\s*$/.exec(node.getSourceFile().text.slice(0, node.getStart())) ?? [];
  return comment && `\`${sourceOf(node)}\`: ${oneLine(comment.replace(/^\s*\* /gm, ''))}`;
}

/** The comment of a declaration, without its examples. @param {ts.Declaration} node */
function commentOf(node) {
  const comment = ts.getJSDocCommentsAndTags(node).at(-1)?.comment;
  return oneLine((ts.getTextOfJSDocComment(comment) ?? '').replace(/^ {4}.*$/gm, '').replace(/\s*\n- /g, '<br>').replace(/^- /, ''));
}

/** @param {ts.Node} node */
function sourceOf(node) {
  return oneLine(node.getText().replace(/\/\*\*[^]*?\*\//g, '')).replace(/^\| /, '');
}

const oneLine = (/** @type {string} */ text) => text.trim().replace(/\s+/g, ' ');
const lines = (/** @type {string[]} */ ...texts) => texts.filter(Boolean).join('<br>');

if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync(PAGE, render());
