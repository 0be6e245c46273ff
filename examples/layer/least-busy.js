// A layer: all members know which member is least busy. Each second a member tells two others about the least
// busy member that it knows.
const PAUSE_MS = 1000;
/** An older report is forgotten, in seconds: its member may be gone or busy by now. */
const AGE_MAX = 15;

class LeastBusy {
  dueMs = 0;
  #port;
  #load = 0;
  /** For each member's name: its load, and how old this report is. */
  #known = new Map();

  constructor(port) {
    this.#port = port;
  }

  tick(nowMs) {
    this.dueMs = nowMs + PAUSE_MS;
    for (const [name, report] of this.#known) if (++report.age > AGE_MAX) this.#known.delete(name);
    this.#known.set(this.#port.self.name, { load: this.#load, age: 0 });
    const body = new TextEncoder().encode(JSON.stringify(this.#least()));
    for (const member of this.#port.sample(2)) this.#port.send(member, body);
  }

  receive(_nowMs, _from, body) {
    const { name, load, age } = JSON.parse(new TextDecoder().decode(body));
    if (age < (this.#known.get(name)?.age ?? AGE_MAX)) this.#known.set(name, { load, age });
  }

  command(_nowMs, name, load, answer) {
    if (name === 'load') this.#load = load;
    answer(this.#least());
  }

  #least() {
    const [first] = [...this.#known].sort(([, a], [, b]) => a.load - b.load);
    return first && { name: first[0], ...first[1] };
  }
}

export default {
  id: 16,
  name: 'least-busy',
  limits: { bodyBytes: 600, perSecond: 10, answers: 0 },
  create: (port) => new LeastBusy(port),
};
