import type { Plugin } from 'esbuild';

export function keptConstants(): Plugin;
