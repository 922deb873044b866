// Counts with default options and no error handling, and prints the number of each increment.
// usage: cluster.js CLIENT ADDRESS PASSWORD
const { createCluster } = require('redis');

async function main(name, addr, password) {
  const cluster = createCluster({ rootNodes: [{ url: `redis://${addr}` }], defaults: { password } });
  await cluster.connect();
  for (let n = 0; ; n++) {
    const count = await cluster.incr(`${name}:${n % 16}`);
    console.log(count === (n >> 4) + 1 ? n + 1 : `increment ${n} returned ${count}`);
    await new Promise((done) => setTimeout(done, 10));
  }
}

main(...process.argv.slice(2));
