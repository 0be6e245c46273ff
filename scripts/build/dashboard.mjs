// Builds the dashboard: one script, one stylesheet and the page that loads them, each with a compressed copy.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

/** Writes the files into `folder`. Returns the result of esbuild. */
export async function buildDashboard(root, folder) {
  const built = await build({
    absWorkingDir: root,
    entryPoints: { app: 'src/agent/dashboard/app.tsx', style: 'src/agent/dashboard/style.css' },
    tsconfig: 'src/agent/dashboard/tsconfig.json',
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome123', 'firefox120', 'safari17.5'],
    legalComments: 'none',
    outdir: folder,
    entryNames: '[name]-[hash]',
    write: false,
    metafile: true,
    logLevel: 'warning',
  });
  const { outputFiles } = built;
  const page = readFileSync(join(root, 'src/agent/dashboard/index.html'), 'utf8').replace(
    /\b(STYLE|SCRIPT)\b/g,
    (name) => basename(outputFiles.find(({ path }) => path.endsWith(name === 'STYLE' ? '.css' : '.js')).path),
  );
  const files = [...outputFiles, { path: join(folder, 'index.html'), contents: Buffer.from(page) }];
  mkdirSync(folder, { recursive: true });
  for (const { path, contents } of files) {
    writeFileSync(path, contents);
    writeFileSync(`${path}.gz`, gzipSync(contents, { level: 9 }));
  }
  return built;
}
