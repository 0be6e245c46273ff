// `make bench NAME=picture`: draws docs/diagrams/loadtest.svg from one load test on sockets.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { declarationPlot, tracePlot } from '../../src/lab/loadtest/html.ts';
import { escapeHtml, HEIGHT, WIDTH } from '../../src/lab/loadtest/plot.ts';
import type { LoadTestReport } from '../../src/lab/loadtest/report.ts';
import { commit } from '../docs/markers.mjs';

const NODES = 2000;

const args = ['dist/cli/main.js', 'loadtest', '--nodes', `${NODES}`, '--scenario', 'kill-1%', '--json', '-'];
const report: LoadTestReport & { where: string } = JSON.parse(
  execFileSync(process.execPath, args, { encoding: 'utf8' }),
);
const head = `${NODES.toLocaleString('en')} nodes on one machine, ${report.scenario}`;
const place = (svg: string, top: number): string =>
  svg.replace('<svg ', `<svg x="0" y="${top}" width="${WIDTH}" height="${HEIGHT}" `);

writeFileSync(
  'docs/diagrams/loadtest.svg',
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${2 * HEIGHT + 70}" font-family="system-ui, sans-serif">
<style>text { fill: #6b7686; font-size: 12px; } .head { fill: #1d2430; font-size: 17px; font-weight: 600; } .axis { stroke: #d6dbe3; } path { fill: none; stroke: #2166ac; stroke-width: 2; } path.b { stroke: #d6604d; stroke-dasharray: 5 4; }</style>
<rect width="100%" height="100%" fill="#fff"/>
<text class="head" x="16" y="26">${escapeHtml(head)}</text><text x="16" y="46">${escapeHtml(`${report.where} Commit ${commit()}.`)}</text>
${place(declarationPlot(report, WIDTH), 62)}
${place(tracePlot(report, WIDTH), 62 + HEIGHT)}
</svg>
`,
);
