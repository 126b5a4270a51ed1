import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withNode } from '../../test-client.testkit.js';

/** Arithmetic on a string, and concatenation of a number, convert with the C library. */
const SCRIPT = `
local function differs(text, x)
  local isValid, expected = pcall(function() return text * 1 end)
  local actual = tonumber(text)
  if isValid ~= (actual ~= nil) or (isValid and (actual ~= expected or 1 / actual ~= 1 / expected)) then return true end
  return tostring(x) ~= x .. ''
end
for _, text in ipairs({'', '-', '.', '-.', '1.', '.5', '-0', '-0.0', '007', '1.2.3', '1-', '--1', ' 1', '1e3', '0x10'}) do
  if differs(text, 0) then return text end
end
for i = 1, 1500 do
  local x = (math.random() - 0.5) * 10 ^ (i % 22 - 6)
  local tie = math.floor(math.random() * 10 ^ (i % 14)) + (2 * (i % 8) + 1) / 2 ^ (i % 5 + 1)
  for _, one in ipairs({x, tie, math.floor(x)}) do
    local text = string.format('%.' .. (i % 19) .. 'f', one)
    if differs(text, one) then return text end
  end
end
return 'same'`;

test('tonumber and tostring agree with the conversions of the C library', () =>
  withNode({ scriptTimeLimitMs: 60_000 }, async (node) => {
    const client = await node.connect();
    assert.equal(await client.ask('EVAL', SCRIPT, '0'), 'same');
  }));
