// A program that implements each exported interface of a release, as adapters and test doubles do. It stops compiling
// when an interface gets a required member, or a member no longer takes what the release has declared.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript-5';
import { COMPILER_OPTIONS, PublicTypes } from './types.ts';

/** The text of the program for the package that is built in `root`. It compiles against that build. */
export function implementationsOf(root: string): string {
  const types = new PublicTypes(root);
  const imports = new Map<string, string>();
  for (const [entry, name] of types.exported()) if (!imports.has(name)) imports.set(name, entry);
  const lines = [
    ...[...new Set(imports.values())].map((entry) => {
      const names = [...imports].filter(([, from]) => from === entry).map(([name]) => name);
      return `import type { ${names.join(', ')} } from '${entry}';`;
    }),
    'declare function make<T>(): T;',
    ...types
      .interfaces()
      .flatMap(({ entry, name, parameters, members }) => [
        `make<(value: import('${entry}').${name}${parameters > 0 ? `<${Array(parameters).fill('any').join(', ')}>` : ''}) => void>()({`,
        ...members.map(([member, type]) => `  ${member}: make<${type}>(),`),
        '});',
      ]),
  ];
  // A type that names something unexported cannot be written here. Then only the presence of the member counts.
  for (const { line } of problemsOf(root, lines))
    lines[line] = lines[line]?.replace(/: make<.*/, ': make<never>(),') ?? '';
  const [problem] = problemsOf(root, lines);
  if (problem) throw new Error(`${lines[problem.line]}: ${problem.text}`);
  return lines.join('\n');
}

function problemsOf(root: string, lines: readonly string[]): { line: number; text: string }[] {
  // Inside of a package, its own name resolves.
  const file = join(root, 'implementations.mts');
  writeFileSync(file, lines.join('\n'));
  const program = ts.createProgram([file], { ...COMPILER_OPTIONS, typeRoots: [join(root, 'node_modules/@types')] });
  const source = program.getSourceFile(file) as ts.SourceFile;
  return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)].map((one) => ({
    line: source.getLineAndCharacterOfPosition(one.start ?? 0).line,
    text: ts.flattenDiagnosticMessageText(one.messageText, '\n'),
  }));
}
