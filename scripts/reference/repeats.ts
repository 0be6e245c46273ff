// Removes what TypeDoc prints without telling the reader anything.

/** A section that has only a type without a link, which the signature above it shows too. */
const PLAIN_RETURN = /^#+ Returns\n\n[^[\n]*\n(?:\n(?=#|<a |\*\*\*)|$(?!\n))/gm;
/** A class names its base and its interfaces once, at the top. */
const INHERITANCE = /^#+ (?:Implementation of|Overrides)\n\n.*\n\n/gm;
/** All error codes, where the source says `ErrorCode`. */
const ERROR_CODES = /(?:\\\| `"ERR_\w+"` ){40,}/g;
/** The default type argument of typed arrays, in code and in text. */
const ANY_BUFFER = /<ArrayBufferLike>|\\<`ArrayBufferLike`\\>/g;

/** TypeDoc drops the dots of a rest parameter inside a conditional type, as in ActorStub. */
const REST_PARAMETER = /\bargs: (?=(?:infer )?Args\))/g;

export const withoutRepeats = (page: string): string =>
  page
    .replace(PLAIN_RETURN, '')
    .replace(INHERITANCE, '')
    .replace(ERROR_CODES, '[`ErrorCode`](errors.md#errorcode) ')
    .replace(ANY_BUFFER, '')
    .replace(REST_PARAMETER, '...args: ')
    .replaceAll('| ------ ', '|---');
