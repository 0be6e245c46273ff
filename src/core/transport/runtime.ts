/** False on Bun and Deno, which also have `process.versions.node`. */
export const IS_NODE: boolean = !process.versions['bun'] && !process.versions['deno'];
