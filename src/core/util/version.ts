/** The version in package.json, which a bundled application does not have. A test keeps the two equal. */
export const VERSION: string = '0.9.0';
