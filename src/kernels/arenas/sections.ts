/**
 * The base of a kernel whose fields are the sizes and offsets of its arena's sections. The kernel copies them
 * with Object.assign() whenever it gets an arena.
 */
export const WithSections = class {} as new <Sections>() => Readonly<Sections>;
