// As main.go, with the agent's templates.
import { expandAddresses } from '../../../../src/agent/settings/address-template.ts';

function evaluate(text: string): string {
  try {
    return expandAddresses(text);
  } catch (error) {
    // Any other refusal would hide a difference.
    return /no address of this machine/.test(String(error)) ? '' : String(error);
  }
}

console.log(JSON.stringify(process.argv.slice(2).map(evaluate)));
