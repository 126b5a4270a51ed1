/**
 * The commands of Redis and Valkey that Nuthatch does not support, with the reason that the error reply gives for each.
 * test/security/acl-files.long.test.ts compares the list with the newest servers.
 */

/** Returns the names that have the prefix in common. */
const each = (prefix: string, names: string): string => names.replace(/\S+/g, `${prefix}$&`);
const withSubcommands = (name: string, names: string): string => `${name} ${each(`${name}|`, names)}`;

/** These are the modules that Redis 8 bundles, and Valkey's versions of them. */
const moduleCommands = [
  each(
    'json.',
    'arrappend arrindex arrinsert arrlen arrpop arrtrim clear debug del forget get merge mget mset numincrby nummultby ' +
      'numpowby objkeys objlen resp set strappend strlen toggle type',
  ),
  each(
    'ft.',
    'add aggregate aliasadd aliasdel aliaslist aliasupdate alter config create cursor del dictadd dictdel dictdump drop ' +
      'dropindex explain explaincli get hybrid info mget profile safeadd search spellcheck sugadd sugdel sugget suglen ' +
      'synadd syndump synupdate tagvals _aliasaddifnx _aliasdelifx _alterifnx _createifnx _debug _dropifx _dropindexifx _list',
  ),
  each('_ft.', 'config cursor debug'),
  each('search.', 'clusterinfo clusterrefresh clusterset'),
  each(
    'ts.',
    'add alter create createrule decrby del deleterule get incrby info madd mget mrange mrevrange nrange nrevrange ' +
      'queryindex querylabels range read revrange',
  ),
  each('timeseries.', 'clusterset refreshcluster'),
  each('bf.', 'add card debug exists info insert load loadchunk madd mexists reserve scandump'),
  each(
    'cf.',
    'add addnx compact count debug del exists info insert insertnx loadchunk mexists reserve scandump',
  ),
  each('cms.', 'incrby info initbydim initbyprob merge query'),
  each('topk.', 'add count incrby info list query reserve'),
  each(
    'tdigest.',
    'add byrank byrevrank cdf create info max merge min quantile rank reset revrank trimmed_mean',
  ),
].join(' ');

const absent: Readonly<Record<string, string>> = {
  'Nuthatch has no lists':
    'lpush rpush lpushx rpushx lpop rpop lrange llen lindex lset linsert lrem ltrim lpos lmove lmpop rpoplpush blpop brpop blmove blmpop brpoplpush lmovem blmovem',
  'Nuthatch can expire only whole keys':
    'hexpire hpexpire hexpireat hpexpireat hexpiretime hpexpiretime hpersist hgetex hsetex ' +
    'sexpire spexpire sexpireat spexpireat sttl spttl sexpiretime spexpiretime',
  'Nuthatch has only the common commands for hashes, sets and sorted sets':
    'hgetdel sunioncard sdiffcard zrangestore zmpop zrandmember zunion zunionstore zinter zinterstore zintercard zdiff ' +
    `zdiffstore zmove zmovemember sort sort_ro ${withSubcommands('himport', 'discard discardall prepare set')}`,
  'Nuthatch has no lexical ranges': 'zlexcount zrangebylex zrevrangebylex zremrangebylex',
  'Nuthatch has no blocking commands for sorted sets': 'bzpopmin bzpopmax bzmpop bzmove',
  'Nuthatch has no streams': [
    'xadd xdel xlen xrange xrevrange xread xreadgroup xack xclaim xautoclaim xpending xtrim xsetid',
    'xackdel xdelex xnack xcfgset xidmprecord',
    withSubcommands('xgroup', 'create createconsumer delconsumer destroy help setid'),
    withSubcommands('xinfo', 'consumers groups help stream'),
  ].join(' '),
  'Nuthatch has no arrays':
    'arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan arseek arset',
  'Nuthatch has no vector sets':
    'vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim',
  'Nuthatch has no geospatial indexes':
    'geoadd geodist geohash geopos geosearch geosearchstore georadius georadius_ro georadiusbymember georadiusbymember_ro',
  'Nuthatch has no HyperLogLogs': 'pfadd pfcount pfmerge pfdebug pfselftest',
  'Nuthatch has no functions; use EVAL':
    'fcall fcall_ro function|load function|delete function|dump function|restore function|kill',
  'Nuthatch has no modules': `${withSubcommands('module', 'help list load loadex unload')} ${moduleCommands}`,
  'Nuthatch keeps nothing on disk': `save bgsave lastsave bgrewriteaof waitaof ${withSubcommands('backup', 'abort cleanup help list seal start status')}`,
  'Nuthatch does not serialize values': 'dump restore restore-asking migrate',
  'Nuthatch copies data only between the nodes of its own cluster':
    'psync sync replconf client|import-source',
  'Nuthatch has no debugging commands': 'debug script|debug script|show',
  'Nuthatch has no command log; use SLOWLOG': withSubcommands('commandlog', 'get help len reset'),
  'Nuthatch users are managed in the ACL file': 'acl|setuser acl|deluser acl|dryrun acl|save acl|genpass',
  'Nuthatch nodes arrange their cluster by themselves':
    'cluster|meet cluster|forget cluster|replicate cluster|reset cluster|addslots cluster|addslotsrange cluster|delslots cluster|delslotsrange ' +
    'cluster|flushslots cluster|setslot cluster|bumpepoch cluster|set-config-epoch cluster|saveconfig cluster|count-failure-reports ' +
    'cluster|flushslot cluster|migration cluster|migrateslots cluster|getslotmigrations cluster|cancelslotmigrations cluster|syncslots trimslots',
  'Nuthatch is not a Sentinel': withSubcommands(
    'sentinel',
    'ckquorum config debug failover flushconfig get-master-addr-by-name get-primary-addr-by-name help info-cache ' +
      'is-master-down-by-addr is-primary-down-by-addr master masters monitor myid pending-scripts primaries primary ' +
      'remove replicas reset sentinels set simulate-failure slaves',
  ),
};

/** No missing feature explains these. */
const others = `msetex delex digest increx bitrangeintarray clusterscan cluster|slot-stats client|capa lolwut stralgo ${withSubcommands('bless', 'clear get scan set')}`;

const MODULE_COMMAND = /^(json|ft|ts|bf|cf|cms|topk|tdigest|graph)\./;

const reasons = new Map(
  Object.entries(absent).flatMap(([reason, names]) =>
    names.split(' ').map((name) => [name, reason] as const),
  ),
);

/** The names are in lower case, and a subcommand is written as `parent|sub`. */
export const unsupportedNames: ReadonlySet<string> = new Set([...reasons.keys(), ...others.split(' ')]);

/** Returns the reason in parentheses, or '' if there is none to give. */
export function absenceOf(name: string): string {
  const lower = name.toLowerCase();
  const reason = reasons.get(MODULE_COMMAND.test(lower) ? 'module' : lower);
  return reason === undefined ? '' : `(${reason})`;
}
