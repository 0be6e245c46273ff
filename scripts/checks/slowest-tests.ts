import type { Reporter, TestModule } from 'vitest/node';

const SHOWN = 5;

/** A reporter for Vitest that prints the slowest tests of a run. */
export default class SlowestTests implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules
      .flatMap(({ children }) => [...children.allTests()])
      .map((test) => ({ test, ms: test.diagnostic()?.duration ?? 0 }))
      .sort((a, b) => b.ms - a.ms);
    console.log('Slowest tests:');
    for (const { test, ms } of tests.slice(0, SHOWN))
      console.log(`${(ms / 1000).toFixed(1).padStart(7)} s  ${test.module.relativeModuleId}: ${test.name}`);
  }
}
