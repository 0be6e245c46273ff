// Virtual time advances by itself while a simulated program awaits a call. Test files share their process, so a call
// that never settles would keep its simulation running during all later tests, where it takes CPU time and hits spies.
import { Flow } from '../../src/sim/time/flow.ts';

const pending = new Map();
const { during } = Flow.prototype;

Flow.prototype.during = function (node, promise) {
  const end = () => pending.delete(promise);
  pending.set(promise, node);
  promise.then(end, end);
  return during.call(this, node, promise);
};

/** Ends the simulated processes that still await a call. */
export function endPendingCalls() {
  for (const node of pending.values()) node.isUp = false;
  pending.clear();
}
