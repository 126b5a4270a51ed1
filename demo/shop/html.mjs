/** Formats values for the HTML of the shop. */

/** @param {string} text */
export function escaped(text) {
  const entities = /** @type {Record<string, string>} */ ({
    '&': '&amp;',
    '<': '&lt;',
    '>': '&gt;',
    '"': '&quot;',
    "'": '&#39;',
  });
  return text.replace(/[&<>"']/g, (char) => entities[char] ?? char);
}

/** @param {number} cents */
export function price(cents) {
  return `€&nbsp;${(cents / 100).toFixed(2)}`;
}
