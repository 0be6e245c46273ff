// These helpers are kept out of errors.ts. The package's other entry points do not bundle errors.ts, but import its
// contents from the main entry point, which would then have to export the helpers too.
import { HearsayError } from './errors.ts';

export function invalidArgument(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', message);
}

export function invalidConfig(message: string): HearsayError {
  return new HearsayError('ERR_CONFIG_INVALID', message);
}
