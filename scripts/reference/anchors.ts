// TypeDoc numbers the anchors of equal names, as in `#get-2`, so links change with each new export. Here an
// export is `#registry`, and its member is `#registry-fetch`.

const slug = (title: string): string => title.toLowerCase().replace(/[^\w]/g, '');

/** An anchor before a heading or a name in a table, or a heading without one. */
const TARGET = /<a id="([^"]+)"><\/a>(?:\n\n(#+) (.*)| ([^|]*))|^#+ (.*)/gm;

function renameAnchors(page: string, renamed: Map<string, string>): string {
  const headings = new Set<string>();
  const used = new Set<string>();
  let owner = '';
  return page.replace(TARGET, (match: string, id?: string, level?: string, title = '', cell = '', plain = '') => {
    const name = slug(title || cell || plain);
    const isExport = level === '###';
    if (isExport) owner = name;
    // Renderers give each heading an anchor too, so an earlier `upstream()` takes `#upstream` from `Upstream`.
    const anchor = !isExport ? `${owner}-${name}` : headings.has(name) ? `${name}-type` : name;
    if (!cell) headings.add(name);
    if (id === undefined) return match;
    renamed.set(id, anchor);
    const tag = used.has(anchor) ? '' : `<a id="${anchor}"></a>`;
    used.add(anchor);
    return match.replace(`<a id="${id}"></a>`, tag);
  });
}

/** The pages by file name, with new anchors and the links to them. */
export function withReadableAnchors(pages: ReadonlyMap<string, string>): Map<string, string> {
  const renamed = new Map<string, Map<string, string>>();
  const texts = [...pages].map(([file, page]) => {
    const anchors = new Map<string, string>();
    renamed.set(file, anchors);
    return [file, renameAnchors(page, anchors)] as const;
  });
  return new Map(
    texts.map(([file, page]) => [
      file,
      page.replace(
        /\]\(([\w.]*)#([^)]+)\)/g,
        (_, target: string, id: string) => `](${target}#${renamed.get(target || file)?.get(id) ?? id})`,
      ),
    ]),
  );
}
