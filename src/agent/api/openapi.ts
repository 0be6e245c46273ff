import { json, type Route } from '../http/port.ts';

const ACCESS: Readonly<Record<Route['access'], string>> = {
  open: 'Needs no token.',
  read: 'Needs a token, but none over the unix socket, or on the machine of an agent that has no tokens.',
  local:
    'Needs a token, but none over the unix socket, or on the machine of an agent that has no tokens. From elsewhere only with --allow-remote-write.',
  write: 'Needs a token, but over the unix socket none. From elsewhere only with --allow-remote-write.',
};

/** Returns `routes` plus a route that serves their OpenAPI document. The document describes that route too. */
export function withOpenApi(routes: readonly Route[]): readonly Route[] {
  const all: Route[] = [
    ...routes,
    {
      method: 'GET',
      path: '/v1/openapi.json',
      access: 'open',
      summary: 'Describes all paths: this document.',
      handle: () => json(document),
    },
  ];
  const document = openApi(all);
  return all;
}

function openApi(routes: readonly Route[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    if (route.isPage) continue;
    const path = route.path.replace(/[:*](\w+)/g, '{$1}');
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: describe(route) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'hearsay agent',
      version: '1',
      description: 'Paths that Consul also has use its response format. Errors are plain text.',
    },
    paths,
    components: { securitySchemes: { token: { type: 'http', scheme: 'bearer' } } },
  };
}

function describe({ path, access, summary, query = {} }: Route): object {
  const named = [...path.matchAll(/[:*](\w+)/g)].map(([, name]) => ({ name, in: 'path', required: true }));
  const asked = Object.entries(query).map(([name, description]) => ({ name, in: 'query', description }));
  return {
    summary,
    description: ACCESS[access],
    ...(access === 'open' ? {} : { security: [{}, { token: [] }] }),
    parameters: [...named, ...asked].map((parameter) => ({ ...parameter, schema: { type: 'string' } })),
    responses: { 200: { description: 'Done.' }, default: { description: 'An error message in plain text.' } },
  };
}
