// Runs the functions that a test sends, in a project that has the packed package.
const state = {
  load: (name) => import(name),
  /** Starts a member that joins through the environment's SEED. */
  async join(name) {
    const { Cluster } = await import('hearsay');
    state.cluster = await Cluster.start({
      name,
      bind: '127.0.0.1:0',
      seeds: process.env.SEED ? [process.env.SEED] : [],
    });
    return state.cluster.self.address;
  },
};

process.on('message', async ({ id, source, args }) => {
  try {
    process.send({ id, value: await new Function(`return ${source}`)()(state, ...args) });
  } catch (error) {
    process.send({ id, error: `${error.stack}\n${error.cause ?? ''}` });
  }
});
process.on('disconnect', () => process.exit());
