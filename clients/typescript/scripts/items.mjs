// Prints the exports of this package and their public members, one on each line. The argument is the
// folder of the package, which can also be that of an earlier release.
import { resolve } from 'node:path';
import ts from 'typescript';

const source = resolve(process.argv[2] ?? '.', 'src');
const entries = ['index.ts', 'browser/index.ts', 'browser/react.ts'];
const program = ts.createProgram(
  entries.map((entry) => resolve(source, entry)),
  { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext, types: [], strict: true },
);
const checker = program.getTypeChecker();

/** @param {ts.Symbol} member */
function isPublic(member) {
  const declaration = member.declarations?.[0];
  return (
    declaration?.getSourceFile().fileName.startsWith(source) &&
    !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) &&
    !/^(#|__@)/.test(member.name)
  );
}

for (const entry of entries) {
  const file = checker.getSymbolAtLocation(program.getSourceFile(resolve(source, entry)));
  for (const item of checker.getExportsOfModule(file)) {
    console.log(`${entry}: ${item.name}`);
    const symbol = item.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(item) : item;
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    for (const part of type.isUnion() ? type.types : [type]) {
      if (part.isStringLiteral()) console.log(`${entry}: ${item.name} '${part.value}'`);
      for (const member of part.getProperties().filter(isPublic))
        console.log(`${entry}: ${item.name}.${member.name}`);
    }
  }
}
