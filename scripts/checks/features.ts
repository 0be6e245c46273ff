// The sources of each feature, as git pathspecs. Figures and searched seeds stay valid while these are unchanged.

export const MEMBERSHIP = ['src/protocol', 'src/kernels', 'src/wire', 'src/driver', 'native'];
export const MESSAGES = ['src/topics', 'src/layers', 'src/driver/links', 'src/cluster'];
export const MAPS = ['src/maps', 'src/registry', 'src/cluster/features/maps'];
export const CALLS = ['src/calls', 'src/driver/links', 'src/transport'];
export const SHARDS = ['src/shards', ...CALLS];
export const ACTORS = ['src/actors', ...SHARDS];
