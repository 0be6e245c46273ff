// These helpers are separate from errors.ts, which the package's other entry points import from the main entry point.
import { HearsayError } from './errors.ts';

export function invalidArgument(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', message);
}

export function invalidConfig(message: string): HearsayError {
  return new HearsayError('ERR_CONFIG_INVALID', message);
}
