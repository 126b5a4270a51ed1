/** The two cards at the top of the home page, each with a promise of Nuthatch, a button, and the result of that button. */
import { STAMPEDE_REQUESTS } from './comparisons.mjs';
import { escaped, price } from './html.mjs';

/**
 * @typedef {import('./comparisons.mjs').StampedeCounts} StampedeCounts
 * @typedef {import('./comparisons.mjs').PriceCounts} PriceCounts
 * @typedef {{ figure: string, unit: string, detail: string, tone: 'good' | 'bad' | '' }} Side
 */

export function comparisonCards() {
  return `<style>${STYLE}</style><section class="promises">
${card('stampede', 'One query per miss', 'A product expires just as several processes need it. How many queries reach the database?', `Send ${count(STAMPEDE_REQUESTS)} requests at once`, 'database queries')}
${card('price', 'No stale value after a delete', 'A price changes while a slow query is loading it. Who still gets the old price?', 'Change a price during a load', 'stale prices')}
</section><script>${SCRIPT}</script>`;
}

/**
 * Returns the HTML that a card shows after its button was pressed.
 *
 * @param {import('./comparisons.mjs').ComparisonName} name
 * @param {import('./comparisons.mjs').Comparison<any>} comparison
 */
export function resultHtml(name, comparison) {
  const [side, method] = name === 'stampede' ? [stampedeSide, stampedeMethod] : [priceSide, priceMethod];
  const { plain, nuthatch } = comparison;
  const warning =
    plain.wasDisturbed || nuthatch.wasDisturbed
      ? '<p class="warning">A cache server failed, or the cluster changed, during this run. Each process may then have to query the database by itself. Press the button again to see the usual result.</p>'
      : '';
  return `${sides(side(plain), side(nuthatch))}${warning}<p class="method"><b>What was run:</b> ${method(comparison)}</p>`;
}

/** @param {StampedeCounts} counts @returns {Side} */
function stampedeSide({ requests, queries, elapsedMs }) {
  return {
    figure: count(queries),
    unit: queries === 1 ? 'database query' : 'database queries',
    detail: `All ${count(requests)} requests were answered in ${count(elapsedMs)}&nbsp;ms.`,
    tone: queries > 1 ? 'bad' : 'good',
  };
}

/** @param {import('./comparisons.mjs').Comparison<StampedeCounts>} comparison */
function stampedeMethod({ product, processes, nuthatch }) {
  return `“${escaped(product)}” was cached, and expired. Then ${processes} separate Node.js processes each read it ${count(nuthatch.requests / processes)} times at once.
Both sides used the shop's cache server and database, and the queries were counted as they ran.`;
}

/** @param {PriceCounts} counts @returns {Side} */
function priceSide({ requests, stale, oldCents, newCents }) {
  return {
    figure: count(stale),
    unit: stale === 1 ? 'stale price' : 'stale prices',
    detail:
      stale === 0
        ? `All ${count(requests)} later requests got the new price, <b>${price(newCents)}</b>.`
        : `${count(stale)} of ${count(requests)} later requests got the old price, <b>${price(oldCents)}</b>.`,
    tone: stale > 0 ? 'bad' : 'good',
  };
}

/** @param {import('./comparisons.mjs').Comparison<PriceCounts>} comparison */
function priceMethod({ product, processes, nuthatch: { oldCents, newCents } }) {
  return `One process read ${price(oldCents)} from the database, and its result was held back. The price changed to ${price(newCents)}, and a second process deleted the key.
The first one then tried to cache its old price, and ${processes} processes read the key. Both sides used the shop's cache server and database, with a copy of the price of “${escaped(product)}”.`;
}

/** @param {string} name @param {string} promise @param {string} question @param {string} label @param {string} unit */
function card(name, promise, question, label, unit) {
  const unknown = /** @type {const} */ ({ figure: '?', unit, detail: '', tone: '' });
  return `<article id="compare-${name}"><h2>${promise}</h2><p>${question}</p><button data-name="${name}">${label}</button>
<div role="status"><p class="warning" hidden></p><div class="result">${sides(unknown, unknown)}</div></div></article>`;
}

/** @param {Side} plain @param {Side} nuthatch */
function sides(plain, nuthatch) {
  /** @param {string} title @param {Side} side */
  const box = (title, { figure, unit, detail, tone }) =>
    `<div class="side ${tone}"><h3>${title}</h3><strong>${figure}</strong> <b>${unit}</b> <p>${detail}</p></div>`;
  return `<div class="sides">${box('Plain GET and SET', plain)}${box('With Nuthatch', nuthatch)}</div>`;
}

/** @param {number} value */
function count(value) {
  return value.toLocaleString('en');
}

const STYLE = `
.promises{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(26rem,100%),1fr));gap:1rem;margin-bottom:1rem}
.promises article{border:1px solid #8883;border-radius:.6rem;padding:.4rem 1rem 1rem}.promises h2{margin-bottom:0}.promises p{margin:.2rem 0 0}
.promises button{width:100%;margin:.8rem 0;padding:.6rem;border:0;background:var(--node);color:#fff;font-weight:600;font-size:1.05rem}
.promises button:hover{filter:brightness(1.1)}.promises [aria-disabled=true]{cursor:progress}.promises [aria-disabled=true]+div{opacity:.4}
.sides{display:grid;grid-template-columns:1fr 1fr;gap:.6rem}
.side{--tone:#888;display:grid;grid-row:span 4;grid-template-rows:subgrid;gap:0;padding:.6rem .4rem;border-radius:.5rem;text-align:center;background:color-mix(in srgb,var(--tone) 13%,transparent)}
.side.good{--tone:#23865a}.side.bad{--tone:#d6453d}.side h3{margin:0;font-size:clamp(.8rem,3.5vw,1rem)}.side p{font-size:.85rem}
.side strong{display:block;color:var(--tone);font-size:clamp(2.4rem,11vw,3.6rem);line-height:1.15}.side>b{font-size:clamp(.8rem,3.5vw,1rem)}
.promises .method{margin-top:.7rem;font-size:.85rem;opacity:.8}
.promises .warning{margin:.6rem 0;padding:.4rem .7rem;border-left:.3rem solid #b8860b;background:#b8860b22}
@media(max-width:30rem){body main{padding:.6rem}.promises article{padding:.2rem .6rem .8rem}.promises h2{font-size:1.2rem}}`;

/** Runs in the browser. Unlike `disabled`, `aria-disabled` lets a button keep the focus while its comparison runs. */
const SCRIPT = `
for (const button of document.querySelectorAll('.promises button')) button.onclick = async () => {
  if (button.ariaDisabled === 'true') return;
  const [problem, result] = button.nextElementSibling.children;
  const label = button.textContent;
  button.ariaDisabled = 'true';
  button.textContent = 'Running both, one after the other…';
  const { html, message } = await fetch('/comparisons/' + button.dataset.name, {
    method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}',
  }).then((answer) => answer.json()).catch(() => ({ message: 'The shop does not answer. Is it still running?' }));
  problem.hidden = html !== undefined;
  problem.textContent = message ?? '';
  result.hidden = html === undefined;
  result.innerHTML = html ?? '';
  button.ariaDisabled = 'false';
  button.textContent = label;
};`;
