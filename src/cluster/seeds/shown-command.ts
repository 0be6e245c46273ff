/**
 * A command line as logs and reports show it: only its first word, because the rest may hold a token. Of a leading
 * assignment, that is the variable's name.
 */
export function shownCommand(command: string): string {
  return command.trim().replace(/[\s=;&|<>].+/s, ' …');
}
