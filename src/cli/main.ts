#!/usr/bin/env node
import { EXIT_FAILED, EXIT_USAGE, withDoubleDashes } from './options.ts';
import { watchOutput } from './output/delivery.ts';
import { complain } from './output/output.ts';
import { createProgram } from './program.ts';

const wanted = process.argv
  .slice(2)
  .filter((argument) => !argument.startsWith('-'))
  .slice(0, 2);
const program = await createProgram((name) => wanted.includes(name));

watchOutput();

const [, , first, ...words] = process.argv;
try {
  // The shell's completion script runs `hearsay complete-words` while somebody types a command (completion.ts).
  if (first === 'complete-words') await (await import('./operator/completion.ts')).printCandidates(program, words);
  else await program.parseAsync(withDoubleDashes(program, process.argv.slice(2)), { from: 'user' });
} catch (error) {
  const { name, code, exitCode, message } = error as Error & { code?: string; exitCode?: number };
  // Any error other than a HearsayError or one with an exit code is our own bug. Rethrow it to print its stack.
  if (exitCode === undefined && name !== 'HearsayError') throw error;
  complain(message);
  process.exit(exitCode ?? (code === 'ERR_CONFIG_INVALID' ? EXIT_USAGE : EXIT_FAILED));
}
