// Shortens the start of a program. An import of a module of Node loads it at once, and as an ES module also
// everything behind its lazy getters. In the bundles, a module is loaded when one of its functions is called.
import type { Plugin } from 'esbuild';

const NAMESPACE = 'lazy';
/** Of these modules only functions are deferred. Of all others, everything is read at once. */
const DEFERRED = /^node:(crypto|dgram|dns|dns\/promises|fs\/promises|net|os|stream|zlib)$/;
const LOADER = `
  import nodeModule from 'node:module';
  export const builtin = /* @__PURE__ */ nodeModule.createRequire(process.execPath);`;

function facadeOf(path: string): string {
  const exported: Record<string, unknown> = { ...process.getBuiltinModule(path) };
  const names = Object.keys(exported).filter((name) => /^[a-z]\w*$/i.test(name));
  const lines = names.map((name) => {
    const isDeferred = DEFERRED.test(path) && /^[a-z]/.test(name) && typeof exported[name] === 'function';
    return isDeferred
      ? `export const ${name} = (...args) => loaded().${name}(...args);`
      : `export const ${name} = /* @__PURE__ */ (() => loaded().${name})();`;
  });
  return `import { builtin } from 'loader'; let found; const loaded = () => (found ??= builtin('${path}'));
    ${lines.join('\n')}`;
}

export const lazyBuiltins: Plugin = {
  name: 'lazy builtins',
  setup(plugin) {
    plugin.onResolve({ filter: /^(node:|loader$)/ }, ({ importer, namespace, path }) => {
      const isOurs = namespace === NAMESPACE || importer.endsWith('.ts');
      return isOurs && path !== 'node:module' ? { path, namespace: NAMESPACE } : undefined;
    });
    plugin.onLoad({ filter: /./, namespace: NAMESPACE }, ({ path }) => ({
      contents: path === 'loader' ? LOADER : facadeOf(path),
    }));
  },
};
