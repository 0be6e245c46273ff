// Keeps constants constant in a bundle. esbuild turns each `const` at the top of a file into a `var`, and V8
// reads a `var` again at each use. The engine uses several for each access to a row.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { transformSync } from 'esbuild';

const sources = fileURLToPath(new URL('../../src', import.meta.url));
/** The files with tables of numbers: offsets in arenas, and values on the wire. */
const TABLE_FILES = ['core/kernels/layout.ts', 'core/kernels/contract.ts', 'core/wire/constants.ts'].map((file) =>
  join(sources, file),
);
const exportsByFile = new Map(
  await Promise.all(TABLE_FILES.map(async (file) => [file, await import(pathToFileURL(file))])),
);

/** Replaces `ROW.stride` by its number when the file imports ROW from one of TABLE_FILES. */
function withNumbers(path, text) {
  const tables = new Map();
  for (const [, names, from] of text.matchAll(/^import \{([^}]*)\} from '(\.[^']*)'/gm)) {
    const exported = exportsByFile.get(join(dirname(path), from)) ?? {};
    for (const name of names.split(',')) tables.set(name.trim(), exported[name.trim()]);
  }
  // The first two alternatives skip comments and texts in quotes.
  const uses = /^ *(?:\/\/|\/?\*[* ]).*|'[^'\n]*'|(?<![.\w]|typeof )([A-Z_]+)\.(\w+)\b(?!\.)/gm;
  return text.replace(uses, (found, table, key) => {
    const value = tables.get(table)?.[key];
    return typeof value === 'number' && value >= 0 ? String(value) : found;
  });
}

/** esbuild keeps the doc comments inside classes. The declarations have them, so no bundle needs a copy. */
function withoutDocs(text) {
  return text.replace(/^ *\/\*\*(?:(?!\*\/).)*\*\/$/gms, (comment) => comment.replace(/[^\n]/g, ''));
}

/** A bundle lies two folders below the package's root, and a source may lie deeper. */
function seenFromDist(text) {
  return text.replace(/new URL\('(?:\.\.\/)+dist\//g, "new URL('../../dist/");
}

/** In our own sources, only constants and classes have names that begin with a capital. */
function withConst(bundle) {
  return bundle
    .split(/^(?=\/\/ \S+$)/m)
    .map((part) =>
      /^\/\/ (?:\S*\/)?src\/\S+\.ts\n/.test(part) ? part.replace(/^var (?=[A-Z]\w* = )/gm, 'const ') : part,
    )
    .join('');
}

/** Lines stay short, so that stack traces can be read. */
function compact(bundle, format) {
  return transformSync(bundle, { minifyWhitespace: true, minifySyntax: true, format, platform: 'node', lineLimit: 120 })
    .code;
}

/** Indentation is a tenth of a bundle. Without it each statement still has its own line, which a crash prints. */
function withoutIndentation(bundle) {
  const result = bundle.replace(/(?<=[;,{}([:)/]\n) +/g, '');
  // It must not change a template literal that has several lines.
  return compact(result) === compact(bundle) ? result : bundle;
}

/** A plugin for esbuild. It also writes the files. `rewrite` gets the text of each source. */
export const keptConstants = (rewrite = (text) => text, isCompact = false, compactFormat = undefined) => ({
  name: 'kept constants',
  setup(plugin) {
    plugin.initialOptions.write = false;
    plugin.onLoad({ filter: /\.ts$/ }, ({ path }) =>
      path.startsWith(sources)
        ? { contents: withNumbers(path, rewrite(seenFromDist(withoutDocs(readFileSync(path, 'utf8'))))), loader: 'ts' }
        : undefined,
    );
    plugin.onEnd(({ outputFiles = [] }) => {
      for (const { path, text } of outputFiles) {
        mkdirSync(dirname(path), { recursive: true });
        const code = withConst(text);
        writeFileSync(path, isCompact ? compact(code, compactFormat) : withoutIndentation(code), {
          mode: text.startsWith('#!') ? 0o777 : 0o666,
        });
      }
    });
  },
});
