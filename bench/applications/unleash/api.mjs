/** The requests of signed-in editors to Unleash's admin API. See `Api` in traffic.ts. */
const FLAGS = 'projects/default/features';
const REVISION = /^Revision (\d+)/;
const TEAMS = ['checkout', 'search', 'mobile', 'billing', 'growth', 'platform'];
const FLAGS_PER_TEAM = 10;
const PASSWORD = 'Benchmark-password-1';

export const headersOf = (cookie) => ({ cookie });

export const reads = {
  async flag(call, { item }) {
    const page = await admin(call, `${FLAGS}/${item.name}?variantEnvironments=true`);
    const [strategy] = page.environments.find(({ name }) => name === 'development').strategies;
    return { page, description: revisionOf(page.description), rollout: revisionOf(strategy.title) };
  },
  async strategies(call, { item }) {
    const page = await admin(call, `${FLAGS}/${item.name}/environments/development/strategies`);
    return { page, rollout: revisionOf(page[0].title) };
  },
  list: (call, { group }) =>
    show(call, `search/features?project=IS:default&tag=INCLUDE:simple:${group}&limit=25`),
  history: (call, { item }) => show(call, `search/events?feature=IS:${item.name}&limit=25`),
  account: (call) => show(call, 'user'),
  overview: (call) => show(call, 'projects/default/overview'),
  projects: (call) => show(call, 'projects'),
  context: (call) => show(call, 'context'),
};

export const writes = {
  description: (call, { item }, version) =>
    call(`PUT /api/admin/${FLAGS}/${item.name}`, { description: `Revision ${version}`, type: 'release' }),
  rollout: (call, { item }, version) =>
    call(
      `PUT /api/admin/${FLAGS}/${item.name}/environments/development/strategies/${item.strategy}`,
      rollout(item.name, version),
    ),
};

export async function seed(callAs, userCount) {
  const login = async (username, password) =>
    (await callAs()('/auth/simple/login', { username, password })).headers['set-cookie'][0].split(';')[0];
  const call = callAs(await login('admin', 'benchmark'));
  const [items, users] = [[], []];
  for (let n = 0; n < TEAMS.length * FLAGS_PER_TEAM; n++) {
    const team = TEAMS[n % TEAMS.length];
    const name = `${team}-${n}`;
    await admin(call, FLAGS, { name, description: 'Revision 0', type: 'release' });
    await admin(call, `features/${name}/tags`, { type: 'simple', value: team });
    const { id } = await admin(
      call,
      `${FLAGS}/${name}/environments/development/strategies`,
      rollout(name, 0),
    );
    await admin(call, `${FLAGS}/${name}/environments/development/on`, {});
    items.push({ name, strategy: id });
  }
  for (let n = 0; n < userCount; n++) {
    const username = `editor${n}`;
    await admin(call, 'user-admin', {
      username,
      name: `Editor ${n}`,
      password: PASSWORD,
      rootRole: 'Editor',
      sendEmail: false,
    });
    users.push({ token: await login(username, PASSWORD) });
  }
  return { items, groups: TEAMS, users };
}

function rollout(name, version) {
  const parameters = { rollout: `${version % 100}`, stickiness: 'default', groupId: name };
  return { name: 'flexibleRollout', title: `Revision ${version}`, parameters, constraints: [] };
}

const revisionOf = (text) => Number(REVISION.exec(text)[1]);
const admin = async (call, path, body) => (await call(`/api/admin/${path}`, body)).body;
const show = async (call, path) => ({ page: await admin(call, path) });
