/** Defines the subcommands of `nuthatch cluster`, with their flags and their help. */
import type { Command } from 'commander';
import { addAccessFlags, addNodeFlags } from '../call/call-command.js';
import { ExitCode } from '../exit-codes.js';
import type { TextFlags } from '../settings/flag-reader.js';

export function addCluster(program: Command): void {
  const cluster = program
    .command('cluster')
    .helpCommand(false)
    .summary('create, inspect and manage a cluster')
    .description(
      'Creates a cluster from nodes that were started with --cluster or --join, shows its state, resizes it, and triggers failovers. ' +
        'Every command except init can connect to any node of the cluster. The default is 127.0.0.1:6379.',
    )
    .addHelpText('after', clusterExamples);
  addInit(cluster);
  addView(
    cluster,
    'status',
    'show the state of each shard and node',
    'Shows the primary and the replicas of each shard, whether the shard accepts writes, which nodes do not answer, and whether slots are moving.',
  );
  addView(
    cluster,
    'ring',
    'show the hash slots and recent events',
    'Shows how the 16,384 hash slots are divided among the shards. It also shows the recent history of the cluster, ' +
      'such as failovers and nodes that joined or left.',
  );
  addAddShard(cluster);
  addRemoveShard(cluster);
  addForget(cluster);
  addFailover(cluster);
  addRecover(cluster);
  addView(
    cluster,
    'doctor',
    'check for problems and suggest fixes',
    'Checks the cluster or a standalone node, and explains how to fix each problem that it finds. A finding marked "wrong" needs attention now, ' +
      `and makes the command exit with code ${ExitCode.ERROR_REPLY}. A finding marked "risky" means that the cluster works, ` +
      'but is not as well protected against failures as it could be. If the cache holds cached queries, it also prints their status.',
  );
}

function addInit(cluster: Command): void {
  const command = cluster
    .command('init')
    .summary('create a cluster from running nodes')
    .description(
      'Creates a cluster. Run this command once, and list all nodes, including witnesses. For a machine that runs ' +
        '`nuthatch start --processes`, one address stands for all of its nodes. The nodes must already be running, ' +
        'and must have been started with --join so that they can find each other.\n\n' +
        'Nodes are assigned to shards based on their order in the list, their hosts and their zones. ' +
        'To grow the cluster later, start more nodes with --join, and run `nuthatch cluster add-shard`.',
    )
    .argument('<node...>', 'Address of each node or machine, as HOST:PORT or HOST:PORT@BUSPORT')
    .option('--shards <number>', 'Number of shards (default: the maximum possible with the given nodes)')
    .option('--replicas <number>', 'Number of replicas per shard (default: 1)')
    .option(
      '--write-lease <time>',
      'Duration of the write lease, from 500ms to 5s. With a shorter lease, a primary that is cut off is replaced sooner, ' +
        'but a shorter stall causes a failover. It cannot be changed later (default: 1.5s)',
    );
  finish(command, addAccessFlags, initExamples).action(async (names: string[], flags: TextFlags) => {
    const { runInit } = await import('./run-cluster.js');
    process.exitCode = await runInit(names, flags);
  });
}

function addAddShard(cluster: Command): void {
  const command = cluster
    .command('add-shard')
    .summary('add a shard on free nodes')
    .description(
      'Adds a shard, and moves its share of the slots to it. The shard needs a free node for its primary, and one for each replica. ' +
        `Start these nodes with --join first.\n\n${aboutMoves}`,
    )
    .option(
      '--count <number>',
      'Number of shards to add, or "all" for as many as the free nodes allow (default: 1)',
    );
  finish(addMoveFlags(command), addNodeFlags, addShardExamples).action(async (flags: TextFlags) => {
    const { runAddShard } = await import('./run-resize.js');
    process.exitCode = await runAddShard(flags);
  });
}

function addRemoveShard(cluster: Command): void {
  const command = cluster
    .command('remove-shard')
    .summary('move the slots of a shard to the others, and remove it')
    .description(
      'Moves the slots of one or more shards to the other shards, and then removes them. Their nodes keep running as spares. ' +
        `If a shard is still being added, this cancels that.\n\n${aboutMoves}`,
    )
    .argument('<shard...>', 'Number of each shard, as shown by `nuthatch cluster status`');
  finish(addMoveFlags(command), addNodeFlags, removeShardExamples).action(
    async (names: string[], flags: TextFlags) => {
      const { runRemoveShard } = await import('./run-resize.js');
      process.exitCode = await runRemoveShard(names, flags);
    },
  );
}

function addMoveFlags(command: Command): Command {
  return command
    .option('--dry-run', 'Print the plan, but change nothing')
    .option('--no-copy', 'Drop the keys of the slots that move, instead of copying them')
    .option('--allow-eviction', 'Go ahead even if the keys do not fit into the memory of their new shards');
}

function addForget(cluster: Command): void {
  const command = cluster
    .command('forget')
    .summary('remove a dead node without the usual wait')
    .description(
      'Removes nodes that are gone for good. Without this command, the cluster replaces a dead voter after 5 minutes, ' +
        'and forgets a dead node after a day.\n\n' +
        'The command refuses to forget a node that is running, or the last in-sync copy of a shard.',
    )
    .argument(
      '<node...>',
      'Each node, as HOST:PORT or node id. A HOST alone stands for all nodes of that machine',
    )
    .option('--dry-run', 'Print what would be forgotten, but change nothing');
  finish(command, addNodeFlags, forgetExamples).action(async (names: string[], flags: TextFlags) => {
    const { runForget } = await import('./run-resize.js');
    process.exitCode = await runForget(names, flags);
  });
}

function addFailover(cluster: Command): void {
  const command = cluster
    .command('failover')
    .summary('promote a replica of a shard to primary')
    .description(
      'Asks the primary of a shard to hand the shard over to an in-sync replica. The command waits until the new primary accepts writes, ' +
        'and prints how long that took. No acknowledged write is lost.\n\n' +
        'You can use it before you stop a primary. A primary that receives SIGTERM hands its shard over automatically.',
    )
    .argument('<shard>', 'Number of the shard, as shown by `nuthatch cluster status`')
    .option('--to <node>', 'Replica to promote, as HOST:PORT or node id (default: the primary chooses one)');
  finish(command, addNodeFlags, failoverExamples).action(async (shard: string, flags: TextFlags) => {
    const { runFailover } = await import('./run-cluster.js');
    process.exitCode = await runFailover(shard, flags);
  });
}

function addRecover(cluster: Command): void {
  const command = cluster
    .command('recover')
    .summary('start over after losing a majority of the voters')
    .description(
      'Brings a cluster back into service after a majority of its voters is lost for good. The shards start over, empty, ' +
        'on the nodes that are running, so start any replacements with --join first. Applications follow by themselves, ' +
        'and a lost node that comes back joins the recovered cluster.\n\n' +
        'The lost nodes must have stopped. If they are only cut off, repair the network instead.',
    )
    .option(
      '--confirm-stopped',
      'Confirm that the missing nodes have stopped. Without this, nothing is changed',
    );
  finish(command, addNodeFlags, '').action(async (flags: TextFlags) => {
    const { runRecover } = await import('./run-cluster.js');
    process.exitCode = await runRecover(flags);
  });
}

function addView(cluster: Command, name: 'status' | 'ring' | 'doctor', summary: string, text: string): void {
  const command = cluster.command(name).summary(summary).description(text);
  finish(command, addNodeFlags, '').action(async (flags: TextFlags) => {
    const { runView } = await import('./run-cluster.js');
    process.exitCode = await runView(name, flags);
  });
}

function finish(command: Command, addFlags: typeof addNodeFlags, examples: string): Command {
  return addFlags(command)
    .option('--json', 'Print the result as one JSON object')
    .addHelpText('after', examples);
}

const aboutMoves =
  'The cluster keeps serving clients during the move. The keys are copied to their new shards. ' +
  'The command prints its plan, and waits until the move is complete. If you interrupt it, the move ' +
  'continues. If you run it again during the move, it only follows that move.';

const addShardExamples = `
Examples:
  nuthatch cluster add-shard --dry-run
  nuthatch cluster add-shard
  nuthatch cluster add-shard --count all
`;

const removeShardExamples = `
Examples:
  nuthatch cluster remove-shard 4
  nuthatch cluster remove-shard 4 5 --allow-eviction
`;

const forgetExamples = `
Examples:
  nuthatch cluster forget 10.0.0.3:6379
  nuthatch cluster forget 10.0.0.3
`;

const initExamples = `
Examples:
  Create as many shards as possible on three machines that use --processes:
    nuthatch cluster init 10.0.0.1 10.0.0.2 10.0.0.3
  Create three shards with one replica each:
    nuthatch cluster init --shards 3 --replicas 1 10.0.0.{1,2,3,4,5,6}:6379
  Create one shard from two data nodes and a witness (started with --voter):
    nuthatch cluster init 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379
`;

const failoverExamples = `
Examples:
  nuthatch cluster failover 2
  nuthatch cluster failover 2 --to 10.0.0.5:6379
`;

const clusterExamples = `
Example with three machines:
  Set the same NUTHATCH_PASSWORD and NUTHATCH_CLUSTER_SECRET on all machines.
  Then start the nodes on each of them. This is the command for the first one:
    nuthatch start --processes auto --host 10.0.0.1 --join 10.0.0.2,10.0.0.3
  Create the cluster from any of the machines, and check it:
    nuthatch cluster init 10.0.0.1 10.0.0.2 10.0.0.3
    nuthatch cluster status --host 10.0.0.1
  To grow it, start a fourth machine in the same way, and run:
    nuthatch cluster add-shard --count all --host 10.0.0.1

Exit codes:
  ${ExitCode.OK}        The command succeeded. For doctor, no finding is marked "wrong".
  ${ExitCode.ERROR_REPLY}        The operation was refused or timed out, or doctor found a problem.
  ${ExitCode.USAGE}       The command line is invalid.
  ${ExitCode.UNAVAILABLE}       The node cannot be reached.
`;
