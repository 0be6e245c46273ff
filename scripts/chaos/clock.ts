// Preloaded into members and agents. Namespaces share the wall clock, so this shifts Date.now() by the number
// of ms in the file that CLOCK_ERROR_FILE names. SIGUSR2 says that the file has changed.
import { readFileSync } from 'node:fs';

const { now } = Date;
const read = (): number => Number(readFileSync(process.env['CLOCK_ERROR_FILE'] as string, 'utf8'));
let errorMs = read();
process.on('SIGUSR2', () => {
  errorMs = read();
});
Date.now = () => now() + errorMs;
