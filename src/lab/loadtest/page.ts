// What the HTML reports have in common.
import { escapeHtml } from './plot.ts';

const STYLE = `
:root { color-scheme: light dark; --ink: #1d2430; --faint: #66707f; --line: #d6dbe3; --paper: #fff; --a: #2166ac; --b: #c0442f; }
@media (prefers-color-scheme: dark) { :root { --ink: #e4e8ee; --faint: #97a2b2; --line: #39424f; --paper: #14181e; --a: #6cb0e8; --b: #f0907f; } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); max-width: 820px; margin: 2rem auto; padding: 0 1rem; overflow-wrap: break-word; }
h1 { font-size: 1.4rem; line-height: 1.3; } h2 { font-size: 1.15rem; margin-top: 2rem; } h3 { font-size: 1rem; margin: 1.6rem 0 .2rem; }
table { border-collapse: collapse; width: 100%; margin-bottom: 1rem; } td, th { text-align: right; padding: .25rem 0 .25rem .6rem; border-bottom: 1px solid var(--line); font-variant-numeric: tabular-nums; }
td:first-child, th:first-child { text-align: left; padding-left: 0; } .note { color: var(--faint); } .bad { color: var(--b); font-weight: 600; } .good { color: var(--a); font-weight: 600; }
.settings td + td { overflow-wrap: anywhere; } pre { white-space: pre-wrap; border: 1px solid var(--line); border-radius: 4px; padding: .5rem .7rem; font-size: 13px; }
svg { width: 100%; height: auto; }
@media (max-width: 640px) { table { font-size: 13px; } }`;

/** A single HTML file without external parts. */
export function page(title: string, body: string, style: string): string {
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${escapeHtml(title)}</title>
<meta name="viewport" content="width=device-width, initial-scale=1">
<style>${STYLE}${style}
</style></head><body><main>
${body}
</main></body></html>
`;
}

/** Lists the settings of a run, except those that are false, and the command that repeats it. */
export function settingsSection(
  { version, commandLine }: { readonly version: string; readonly commandLine: string },
  settings: Readonly<Record<string, string | false>>,
): string {
  const rows = Object.entries({ hearsay: version, ...settings }).flatMap(([name, value]) =>
    value ? `<tr><td>${name}</td><td>${escapeHtml(value)}</td></tr>` : [],
  );
  return `<h2>Settings</h2>
<table class="settings">${rows.join('\n')}</table>
<p>This command repeats the run:</p>
<pre>${escapeHtml(commandLine)}</pre>`;
}
