// Apart from errors.ts, which the other entries of the package import from the main one.
import { HearsayError } from './errors.ts';

export function invalidArgument(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', message);
}

export function invalidConfig(message: string): HearsayError {
  return new HearsayError('ERR_CONFIG_INVALID', message);
}
