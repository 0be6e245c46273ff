// Keeps `@internal` members out of the published declarations, because a published name has to stay for good.

/** A class or an interface, as tsc prints it. */
const OWNER = /^(?:export )?(?:declare )?(?:abstract )?(?:class|interface) \w+[^\n]*\{\n.*?^\}$/gms;
/** A member with a doc comment. It ends with the first line at its own depth that ends with a semicolon. */
const MEMBER =
  /^ {4}\/\*\*((?:(?!\*\/).)*)\*\/\n(?= {4}(?:(?:static|readonly|get|set|private) )*([\w[\].]+)).*?^ {4}\S[^\n]*;\n/gms;

/** A class without a declared constructor would appear to have a public one without parameters. */
const HIDDEN_CONSTRUCTOR = '    protected constructor();\n';

export function withoutInternalMembers(declarations: string): string {
  return declarations.replace(OWNER, (body) =>
    body.replace(MEMBER, (member, comment: string, name: string) => {
      if (!comment.includes('@internal')) return member;
      return name === 'constructor' ? HIDDEN_CONSTRUCTOR : '';
    }),
  );
}
