// Runs a PostgresProxy in a network namespace: proxy-process.ts TARGET IP. It prints its URL, and takes each line of
// its input as the new target.
import { createInterface } from 'node:readline';
import { startProxy } from '../helpers/postgres-proxy.ts';

const [target = '', ip] = process.argv.slice(2);
const proxy = await startProxy(target, ip);
console.log(proxy.url);
for await (const line of createInterface({ input: process.stdin })) proxy.target = line;
process.exit();
