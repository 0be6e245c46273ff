// These helpers are kept out of errors.ts so that they need not be public. The package's other entry points do not
// bundle errors.ts, but import its contents from the main entry point. So the main entry point would have to export any
// helper in that file.
import { HearsayError } from './errors.ts';

export function invalidArgument(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', message);
}

export function invalidConfig(message: string): HearsayError {
  return new HearsayError('ERR_CONFIG_INVALID', message);
}
