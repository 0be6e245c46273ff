// The sources of each feature, as git pathspecs. Figures and searched seeds stay valid while these are unchanged.

export const MEMBERSHIP = ['src/core/protocol', 'src/core/kernels', 'src/core/wire', 'src/core/driver', 'native'];
export const MESSAGES = ['src/features/topics', 'src/features/layers', 'src/core/driver/links', 'src/cluster'];
export const MAPS = ['src/features/maps', 'src/features/offers', 'src/features/registry', 'src/cluster/api/maps'];
export const CALLS = ['src/core/calls', 'src/core/driver/links', 'src/core/transport'];
export const SHARDS = ['src/features/shards', ...CALLS];
export const ACTORS = ['src/extensions/actors', ...SHARDS];
