import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { FakePeer } from '../../../connection/fake-server.testkit.js';
import { tagName } from '../../../keys/tag-names.pure.js';
import { returnAnswer } from '../../engine.js';
import { readScript } from '../lua/read.js';
import { called, invalidate, MISS, type Stage, withDriver } from '../redis-driver.testkit.js';
import { TAGS_HEAD, writeTagHeader } from './tag-format.js';

const NOW_MS = 1_764_041_158_000;
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const header = writeTagHeader([{ tag: 't', generation: 'g.1', expiries: 0 }]);
const value = `\0nh1 v ${NOW_MS + 60_000} 42\n"v"`;
const tagged = bulk(`${TAGS_HEAD}${header}\n${value}`);
const tag = (generation: string): string => bulk(`${TAGS_HEAD}${generation} 0 0\n`);

/** Asserts that these commands arrive, without replying to them. */
async function asked(peer: FakePeer, ...commands: string[][]): Promise<void> {
  for (const command of commands) assert.deepEqual(await peer.request(), command);
}

test('a value with tags takes two round trips the first time, and one after that', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    // After a second, the driver reads the server clock again.
    time.advance(1_000);
    const read = () => driver.read('k', 'lease', 5_000, returnAnswer);
    const first = read();
    await asked(peer, ['TIME'], ['GET', 'k']);
    peer.write(`*2\r\n${bulk(String(NOW_MS / 1_000))}${bulk('0')}${tagged}`);
    await asked(peer, ['GET', 't']);
    peer.write(tag('g.1'));
    assert.equal((await first).value, 'v');

    const second = read();
    await asked(peer, ['GET', 'k'], ['GET', 't']);
    peer.write(tagged + tag('g.1'));
    assert.equal((await second).status, 'hit');

    const untagged = read();
    await asked(peer, ['GET', 'k'], ['GET', 't']);
    peer.write(bulk(value) + tag('g.2'));
    assert.equal((await untagged).status, 'hit', 'its tags do not matter any more');
    const last = read();
    await asked(peer, ['GET', 'k']);
    peer.write(bulk(value));
    assert.equal((await last).status, 'hit');
    assert.equal(peer.unread, 0);
  });
});

test('a value that was marked as stale while the read was on its way is not a hit', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    time.advance(1_000);
    const answer = driver.read('k', 'lease', 5_000, returnAnswer);
    await asked(peer, ['TIME'], ['GET', 'k']);
    // The tag was expired before the read. Another process has then updated the header, and set a mark that is 10 ms late.
    time.advance(20);
    const marked = bulk(`${TAGS_HEAD}${header}\n\0nh1 v ${NOW_MS + 10} 42\n"v"`);
    peer.write(`*2\r\n${bulk(String(NOW_MS / 1_000))}${bulk('0')}${marked}`);
    await asked(peer, ['GET', 't']);
    peer.write(tag('g.1'));
    const script = called(peer, readScript, 'k').then(() => peer.write(MISS));
    script.catch(() => {});
    assert.notEqual((await answer).status, 'hit');
  });
});

test('a tracked tag is read again only after the server has reported a change', async () => {
  const TAG = tagName('', 't');
  const line = `${TAGS_HEAD}${writeTagHeader([{ tag: TAG, generation: 'g.1', expiries: 0 }])}\n`;
  const named = bulk(`${line}${value}`);
  const body = async ({ driver, peer, time }: Stage): Promise<void> => {
    time.advance(1_000);
    const read = () => driver.read('k', 'lease', 5_000, returnAnswer);
    const first = read();
    await asked(peer, ['TIME'], ['GET', 'k']);
    peer.write(`*2\r\n${bulk(String(NOW_MS / 1_000))}${bulk('0')}${named}`);
    await asked(peer, ['CLIENT', 'CACHING', 'YES'], ['GET', TAG]);
    // The reply to the next read arrives directly after the reply for the tag.
    const second = read();
    await asked(peer, ['GET', 'k']);
    peer.write(`+OK\r\n${tag('g.1')}${named}`);
    assert.deepEqual([(await first).value, (await second).value], ['v', 'v']);

    const stale = read();
    await asked(peer, ['GET', 'k']);
    peer.write(bulk(`${line}\0nh1 v ${NOW_MS} 42\n"v"`));
    assert.equal((await called(peer, readScript, 'k'))[4], '-1');
    peer.write(MISS);
    await stale;

    const third = read();
    await asked(peer, ['GET', 'k']);
    peer.write(`${invalidate(TAG)}${named}`);
    await asked(peer, ['CLIENT', 'CACHING', 'YES'], ['GET', TAG]);
    peer.write(`+OK\r\n${tag('g.2')}`);
    assert.equal((await called(peer, readScript, 'k'))[4], 'gone');
    peer.write(MISS);
    assert.equal((await third).status, 'miss');

    const refused = read();
    await asked(peer, ['GET', 'k']);
    peer.write(named);
    await asked(peer, ['CLIENT', 'CACHING', 'YES'], ['GET', TAG]);
    peer.write(`-NOPERM no\r\n${tag('g.1')}`);
    assert.equal((await refused).value, 'v');
    const last = read();
    await asked(peer, ['GET', 'k'], ['GET', TAG]);
    peer.write(named + tag('g.1'));
    assert.equal((await last).value, 'v', 'nothing is reported');
  };
  await withDriver({ tracks: false, isDirect: true }, body);
});

test('the script is informed that a tag was deleted, and makes the client check any other tags that it finds', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const other = writeTagHeader([{ tag: 'u', generation: 'g.7', expiries: 0 }]);
    const read = driver.read('k', 'lease', 5_000, returnAnswer);
    await asked(peer, ['GET', 'k']);
    peer.write(tagged);
    await asked(peer, ['GET', 't']);
    peer.write('_\r\n');
    assert.deepEqual((await called(peer, readScript, 'k')).slice(3), [header, 'gone', header]);
    peer.write(`-TAGGED ${other}\r\n`);
    await asked(peer, ['GET', 'u']);
    peer.write(tag('g.7'));
    assert.deepEqual((await called(peer, readScript, 'k')).slice(3), [other, '-1', other]);
    peer.write('*3\r\n$4\r\nload\r\n$1\r\nt\r\n:5000\r\n');
    assert.equal((await read).status, 'load');
  });
});

test('if the tags cannot be read, the value is not served', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const read = assert.rejects(driver.read('k', 'lease', 5_000, returnAnswer), { code: 'NODE_DOWN' });
    await asked(peer, ['GET', 'k']);
    peer.write(tagged);
    await asked(peer, ['GET', 't']);
    peer.write('-NOPERM no\r\n');
    await read;
  });
});
