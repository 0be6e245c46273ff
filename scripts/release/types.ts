// The public types of a built package as paths, one for each name that a program can use:
//
//   hearsay Cluster # stats () engine inboxFull
//
// `#` is an instance of a class or a value of a type, `()` the awaited result of a call, `(0)` its first
// parameter, `[]` an element, and `="x"` one of a set of texts. Paths follow the structure, so a type may be
// renamed or moved without a change here.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript-5';

/**
 * What is reachable through public types but belongs to the implementation: the constructor of maps, the
 * parts that a simulation is built from, and what only a driver calls on an engine or a map.
 */
const INTERNAL = [
  /^hearsay ClusterMap \. \(/,
  / (kernels|store|driver|rejoiner|link|beats|heartbeats|nonces|stopwatch|breaksStream)$/,
  /^hearsay\/sim SimNode # (maps|failed|isRejoining|isLeaving|note|wakeMs)$/,
  /^hearsay\/sim SimNode # engine (handlePackets|handleStream\w*|pollStream|streamReader|sendState)$/,
  /^hearsay\/sim RecordChecker # watch \(1\) (settle|changed|conflicted|writeMerged|isWatched)$/,
  /^hearsay\/sim .* type ="state"$/,
];

export const COMPILER_OPTIONS: ts.CompilerOptions = {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ESNext,
  lib: ['lib.esnext.d.ts'],
  types: ['node'],
};

/** An exported interface, with the number of its type parameters, and the names and types of its members. */
export interface Implementable {
  readonly entry: string;
  readonly name: string;
  readonly parameters: number;
  readonly members: readonly (readonly [name: string, type: string])[];
}

type Step = readonly [step: string, types: readonly ts.Type[]];

export class PublicTypes {
  readonly #root: string;
  readonly #checker: ts.TypeChecker;
  /** The exports of each entry point of the package. */
  readonly #entries = new Map<string, readonly ts.Symbol[]>();

  constructor(root: string) {
    this.#root = root;
    const { name, exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
      readonly name: string;
      readonly exports: Readonly<Record<string, { readonly import?: { readonly types: string } }>>;
    };
    const files = Object.entries(exports).flatMap(([path, entry]) =>
      entry.import ? [[name + path.slice(1), join(root, entry.import.types)] as const] : [],
    );
    const program = ts.createProgram(
      files.map(([, file]) => file),
      { ...COMPILER_OPTIONS, typeRoots: [join(root, 'node_modules/@types')] },
    );
    this.#checker = program.getTypeChecker();
    for (const [entry, file] of files) {
      const module = this.#checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile) as ts.Symbol;
      this.#entries.set(entry, this.#checker.getExportsOfModule(module));
    }
  }

  /** All paths. A type that is reachable in several ways is listed under the shortest one. */
  list(): string[] {
    const paths: string[] = [];
    const seen = new Set<ts.Type>();
    const queue = [...this.#entries].flatMap(([entry, symbols]) =>
      symbols.flatMap((symbol) => {
        paths.push(`${entry} ${symbol.name}`);
        return this.#stepsOfExport(symbol).map(([step, types]): Step => [`${entry} ${symbol.name} ${step}`, types]);
      }),
    );
    for (const [path, types] of queue) {
      if (INTERNAL.some((pattern) => pattern.test(path))) continue;
      if (!/[)\]#.]$/.test(path)) paths.push(path);
      for (const type of types.flatMap((one) => (one.isUnion() ? one.types : [one]))) {
        if (seen.has(type) && !type.isStringLiteral()) continue;
        seen.add(type);
        for (const [step, next] of this.#steps(type)) queue.push([`${path} ${step}`, next]);
      }
    }
    return [...new Set(paths)].sort();
  }

  exported(): (readonly [entry: string, name: string])[] {
    return [...this.#entries].flatMap(([entry, symbols]) => symbols.map(({ name }) => [entry, name] as const));
  }

  /** The interfaces that an object literal can implement, each under its first export. */
  interfaces(): Implementable[] {
    const checker = this.#checker;
    const found = new Map<ts.Symbol, Implementable>();
    for (const [entry, symbols] of this.#entries) {
      for (const exported of symbols) {
        const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
        if (!(symbol.flags & ts.SymbolFlags.Interface) || symbol.flags & ts.SymbolFlags.Class || found.has(symbol))
          continue;
        const type = checker.getDeclaredTypeOfSymbol(symbol) as ts.InterfaceType;
        const properties = type.getProperties();
        if (type.getCallSignatures().length > 0 || properties.some(({ name }) => name.startsWith('__#'))) continue;
        const flags = ts.TypeFormatFlags.NoTruncation | ts.TypeFormatFlags.UseAliasDefinedOutsideCurrentScope;
        const members = properties.map((one) => {
          const name = /^\w+$/.test(one.name) ? one.name : checker.symbolToString(one);
          return [name, checker.typeToString(checker.getTypeOfSymbol(one), undefined, flags)] as const;
        });
        found.set(symbol, { entry, name: exported.name, parameters: type.typeParameters?.length ?? 0, members });
      }
    }
    return [...found.values()];
  }

  has(path: string): boolean {
    const [entry = '', name, first, ...rest] = path.split(' ');
    const symbol = this.#entries.get(entry)?.find((one) => one.name === name);
    if (symbol === undefined || first === undefined) return symbol !== undefined;
    let found = this.#stepsOfExport(symbol).filter(([step]) => step === first);
    for (const wanted of rest) {
      const types = found.flatMap(([, next]) => next);
      found = types.flatMap((type) => this.#steps(type, true)).filter(([step]) => step === wanted);
    }
    return found.length > 0;
  }

  /** `#` leads to an export as a type, and `.` to it as a value. */
  #stepsOfExport(exported: ts.Symbol): Step[] {
    const checker = this.#checker;
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const steps: Step[] = [];
    if (symbol.flags & ts.SymbolFlags.Type) steps.push(['#', [checker.getDeclaredTypeOfSymbol(symbol)]]);
    const isTypeOnly = exported.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration);
    if (symbol.flags & ts.SymbolFlags.Value && !isTypeOnly) steps.push(['.', [checker.getTypeOfSymbol(symbol)]]);
    return steps;
  }

  /** `isForeignToo`: also the members that Node.js or the language declares. */
  #steps(type: ts.Type, isForeignToo = false): Step[] {
    const checker = this.#checker;
    if (type.isUnionOrIntersection()) return type.types.flatMap((one) => this.#steps(one, isForeignToo));
    if (type.isStringLiteral()) return [[`=${JSON.stringify(type.value).replaceAll(' ', '_')}`, []]];
    if (type.flags & ts.TypeFlags.TypeParameter)
      return this.#steps(type.getConstraint() ?? checker.getNeverType(), isForeignToo);
    if (!(type.flags & ts.TypeFlags.Object)) return [];
    const steps: Step[] = [];
    const isReference = (type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference;
    const elements = isReference ? checker.getTypeArguments(type as ts.TypeReference) : [];
    const indexed = checker.getIndexInfosOfType(type).map((info) => info.type);
    steps.push(['[]', [...elements, ...indexed]]);
    for (const property of type.getProperties()) {
      if (/^(#|__@|prototype$|\d+$)/.test(property.name) || !(isForeignToo || this.#isOurs(property))) continue;
      if (!isPublic(property.valueDeclaration)) continue;
      steps.push([property.name, [checker.getTypeOfSymbol(property)]]);
    }
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      if (!isPublic(signature.declaration as ts.Declaration | undefined)) continue;
      const result = signature.getReturnType();
      steps.push(['()', [checker.getAwaitedType(result) ?? result]]);
      for (const [i, parameter] of signature.parameters.entries())
        steps.push([`(${i})`, [checker.getTypeOfSymbol(parameter)]]);
    }
    return steps;
  }

  #isOurs({ declarations = [] }: ts.Symbol): boolean {
    return declarations.every((one) => one.getSourceFile().fileName.startsWith(join(this.#root, 'dist')));
  }
}

function isPublic(declaration: ts.Declaration | undefined): boolean {
  return !declaration || !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier);
}
