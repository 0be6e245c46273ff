import { afterEach, vi } from 'vitest';
// This file runs again for each test file, and its imports do not. Each further tester would slow `toEqual` down.
import './byte-equality.ts';
import { endPendingCalls } from './pending-calls.ts';

// A key in the developer's shell would reach every member and agent.
delete process.env['HEARSAY_KEYS'];

// Test files share their process.
afterEach(({ task }) => {
  if (!task.concurrent) endPendingCalls();
  vi.useRealTimers();
  vi.restoreAllMocks();
  // Vitest keeps every spy, and its recorded calls would keep whole simulations in memory.
  vi.clearAllMocks();
  vi.unstubAllGlobals();
});
