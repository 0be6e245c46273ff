// The build of the last release, which scripts/interop/main.mjs has prepared.
import { pathToFileURL } from 'node:url';

export const RELEASE = process.env['INTEROP_RELEASE'] as string;

const load = (entry: string) => import(pathToFileURL(`${RELEASE}/dist/esm/${entry}.js`).href);

/** What `hearsay`, `hearsay/actors` and `hearsay/jobs` export there. */
export const released = { ...(await load('index')), ...(await load('actors')), ...(await load('jobs')) };
