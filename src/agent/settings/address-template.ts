// The commonly used subset of go-sockaddr, the template language for addresses in Consul's files.
// `make interop ARGS=sockaddr` compares this implementation with that library.
import { type Addresses, ownAddresses } from './templates/interfaces.ts';
import { lookUp, refusal } from './templates/refusal.ts';
import { isForwardable, isSpecial, select } from './templates/select.ts';
import { sorted } from './templates/sort.ts';

/** One step of a template's pipeline. It takes the result of the previous step, and its own arguments. */
type Step = (all: Addresses, ...args: string[]) => Addresses | string;

const routable = (all: Addresses): Addresses => sorted(all.filter(isForwardable), 'default,type,size');
const privateOf = (all: Addresses): Addresses => routable(all).filter(isSpecial);
const publicOf = (all: Addresses): Addresses => routable(all).filter((one) => !isSpecial(one));

/** The functions with which a pipeline can begin. */
const SOURCES: Record<string, Step> = {
  GetPrivateIP: (all) => first(privateOf(all)),
  GetPublicIP: (all) => first(publicOf(all)),
  GetInterfaceIP: (all, name) => first(sorted(select(all, 'name', name, true).filter(isForwardable), 'type,size')),
  GetAllInterfaces: (all) => all,
  GetDefaultInterfaces: (all) => all.filter(({ isDefault }) => isDefault),
  GetPrivateInterfaces: privateOf,
  GetPublicInterfaces: publicOf,
};
const FILTERS: Record<string, Step> = {
  include: (all, selector, value) => select(all, selector, value, true),
  exclude: (all, selector, value) => select(all, selector, value, false),
  sort: sorted,
  limit(all, count) {
    if (!/^(0|[1-9]\d*)$/.test(count)) throw refusal(`expected a count after limit, got ${JSON.stringify(count)}`);
    return all.slice(0, Number(count));
  },
  attr: (all, name) => lookUp({ address: first }, name.toLowerCase())(all),
};

/** Replaces each `{{ ... }}` with the address that it selects. Throws a Refusal. */
export function expandAddresses(text: string, addresses: () => Addresses = ownAddresses): string {
  const expanded = text.replace(/\{\{-?((?:[^{]|\{(?!\{))*?)-?\}\}/g, (_, pipeline: string) => {
    let result: Addresses | string = addresses();
    for (const [i, [name = '', ...args]] of stepsOf(pipeline).entries()) {
      if (typeof result === 'string') throw refusal(`${name} cannot follow a single address`);
      const step = lookUp(i === 0 ? SOURCES : FILTERS, name);
      if (args.length < step.length - 1) throw refusal(`an argument is missing after ${name}`);
      if (args.length >= step.length) throw refusal(`${name} has too many arguments`);
      result = step(result, ...args);
    }
    if (typeof result !== 'string') throw refusal('it gives a list; end it with | attr "address"');
    return result;
  });
  if (expanded.includes('{{')) throw refusal('{{ has no }}');
  return expanded;
}

/** Splits a pipeline at `|` into steps, and each step into its function's name and arguments. */
function stepsOf(pipeline: string): string[][] {
  const steps: string[][] = [[]];
  for (const [word, quoted, raw] of pipeline.matchAll(/"((?:\\.|[^"\\])*)"|`([^`]*)`|\||[^\s|]+/g)) {
    const step = steps.at(-1) as string[];
    if (word === '|') steps.push([]);
    else if (quoted !== undefined) step.push(quoted.replace(/\\./g, unescaped));
    else if (raw !== undefined || step.length === 0 || /^\d+$/.test(word)) step.push(raw ?? word);
    else throw refusal(`${word} is not supported as an argument; use a text in quotes, or a count`);
  }
  return steps;
}

function unescaped(sequence: string): string {
  if (sequence === '\\\\' || sequence === '\\"') return sequence.slice(1);
  throw refusal(`${sequence} is not supported in quotes; write the text in backticks`);
}

function first([one]: Addresses): string {
  if (one === undefined) throw refusal('no address of this machine matches');
  return one.address;
}
