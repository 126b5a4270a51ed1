/** Draws panels of lines as an SVG. Both axes are logarithmic, so linear growth is a straight, rising line. */
export interface Panel {
  readonly title: string;
  /** Each line has a positive value for each cluster size. */
  readonly lines: readonly { readonly name: string; readonly values: readonly number[] }[];
}

const PANEL = { width: 420, height: 250, left: 62, top: 52, right: 24, bottom: 42 } as const;
const COLUMNS = 2;
const COLORS = ['#2471a3', '#c0392b', '#b9770e'] as const;
/** The approximate width of a character of the legend. */
const LETTER_WIDTH = 6.2;

export function svgPlot(sizes: readonly number[], panels: readonly Panel[]): string {
  const [width, height] = [COLUMNS * PANEL.width, Math.ceil(panels.length / COLUMNS) * PANEL.height];
  const drawn = panels.map((one, i) => {
    const [x, y] = [(i % COLUMNS) * PANEL.width, Math.floor(i / COLUMNS) * PANEL.height];
    return `<g transform="translate(${x} ${y})">\n${panel(sizes, one)}\n</g>`;
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="12" fill="#555">`,
    '<title>Traffic, topology size and planning time by the number of nodes</title>',
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    ...drawn,
    '</svg>\n',
  ].join('\n');
}

function panel(sizes: readonly number[], { title, lines }: Panel): string {
  const [left, right] = [PANEL.left, PANEL.width - PANEL.right];
  const [top, bottom] = [PANEL.top, PANEL.height - PANEL.bottom];
  const exponents = lines.flatMap(({ values }) => values.map(Math.log10));
  const lowest = Math.floor(Math.min(...exponents));
  const highest = Math.floor(Math.max(...exponents)) + 1;
  const x = logScale(Math.min(...sizes), Math.max(...sizes), left, right);
  const y = logScale(10 ** lowest, 10 ** highest, bottom, top);
  const grid = Array.from({ length: highest - lowest + 1 }, (_, i) => 10 ** (lowest + i)).map(
    (value) =>
      `<path d="M${left} ${y(value)}H${right}" stroke="#ddd"/><text x="${left - 6}" y="${y(value) + 4}" text-anchor="end">${label(value)}</text>`,
  );
  let legendX: number = left;
  const curves = lines.map(({ name, values }, i) => {
    const points = values.map((value, at) => `${x(sizes[at])} ${y(value)}`).join('L');
    const legend = `<text x="${legendX + 20}" y="${top - 12}">${name}</text>`;
    const path = `M${legendX} ${top - 16}h16M${points}`;
    legendX += Math.round(34 + name.length * LETTER_WIDTH);
    return `<path d="${path}" fill="none" stroke="${COLORS[i]}" stroke-width="2"/>${legend}`;
  });
  return [
    `<text x="${left}" y="${top - 32}" fill="#222" font-weight="bold">${title}</text>`,
    ...grid,
    ...sizes.map(
      (size) => `<text x="${x(size)}" y="${bottom + 16}" text-anchor="middle">${label(size)}</text>`,
    ),
    `<text x="${(left + right) / 2}" y="${bottom + 32}" text-anchor="middle">nodes</text>`,
    ...curves,
  ].join('\n');
}

/** Returns a function that maps the values from `least` to `most` to the coordinates from `from` to `to`. */
function logScale(least: number, most: number, from: number, to: number): (value: number) => number {
  return (value) => Math.round(from + ((to - from) * Math.log(value / least)) / Math.log(most / least));
}

/** Returns the number with three significant digits at most. */
export function label(value: number): string {
  return value.toLocaleString('en', { maximumSignificantDigits: 3 });
}
