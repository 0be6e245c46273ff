// No imports: every command uses this, and errors.ts would make it load the library.

/** The message of whatever was thrown. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
