// Checks that every reference to a page leads somewhere, and that readers can find every page of the manual.

import { existsSync } from 'node:fs';
import { join, posix } from 'node:path';
import { lineAt } from '../files.mjs';

const fencedCode = /^ *(`{3,})[^\n]*\n[\s\S]*?^ *\1 *$/gm;
const markdownLink = /\]\(([^)\s]+)(?:\s+"[^"]*")?\)|^\[[^\]]+\]:\s*(\S+)/gm;
const htmlLink = /\b(href|src|srcset)=(?<=<(?:a|img|source)\s[^<>]*)(["'])(.*?)\2/gs;
/** Matches the path of a page of the manual. The path may follow a directory, but not the address of another site. */
const mention = /\b(?<!-)docs\/(?<!:\/\/(?!\S*nuthatch)[^\s'"`()]*)[\w./-]+\.md\b(?:#[\w-]+)?/g;

const mainIndex = 'docs/README.md';
/** These directories list their pages in a README of their own, to which the main index links. */
const directoriesWithIndex = ['docs/internals/decisions', 'docs/reference/api'];

/** Yields `[path, line, message]` for each problem. `texts` maps the paths of the files in `directory` to their text. */
export function* checkLinks(directory, texts) {
  const pages = [...texts.keys()].filter((path) => path.endsWith('.md'));
  const anchors = new Map(pages.map((path) => [path, anchorsOf(texts.get(path))]));
  const links = new Map(pages.map((path) => [path, linksOf(path, texts.get(path))]));
  for (const [path, text] of texts) {
    for (const { written, offset, target, anchor } of [
      ...(links.get(path) ?? []),
      ...mentionsIn(path, text),
    ]) {
      if (target.startsWith('../') || !existsSync(join(directory, target))) {
        yield [path, lineAt(text, offset), `The link ${written} is broken: ${target} does not exist.`];
      } else if (anchor !== undefined && anchors.get(target)?.has(anchor) === false) {
        yield [path, lineAt(text, offset), `The link ${written} is broken: ${target} has no such heading.`];
      }
    }
  }
  for (const page of pages.filter((path) => path.startsWith('docs/') && path !== mainIndex)) {
    const index = indexOf(page);
    if (!links.get(index)?.some(({ target }) => target === page)) {
      yield [page, 1, `${index} does not link to this page. Add a link.`];
    }
  }
}

/** Returns the relative links and images of a page, whether they are written in Markdown or in HTML. */
function linksOf(page, text) {
  const prose = text.replace(fencedCode, toSpaces).replace(/`[^`\n]+`/g, toSpaces);
  const found = [...prose.matchAll(markdownLink)].map((match) => [match[1] ?? match[2], match.index]);
  for (const { 1: attribute, 3: value, index } of prose.matchAll(htmlLink)) {
    // A srcset is a list such as "small.png 1x, large.png 2x".
    const urls = attribute === 'srcset' ? value.split(',').map((one) => one.trim().split(/\s/)[0]) : [value];
    found.push(...urls.map((url) => [url, index]));
  }
  return found
    .filter(([written]) => !/^[a-z][a-z0-9+.-]*:/i.test(written))
    .map(([written, offset]) => {
      const [file, anchor] = written.split('#', 2);
      return { written, offset, anchor, target: file === '' ? page : posix.join(posix.dirname(page), file) };
    });
}

/** Returns the pages that a file names by their path in the repository, as comments and error messages do. */
function mentionsIn(path, text) {
  const withoutLinks = path.endsWith('.md') ? text.replace(markdownLink, toSpaces) : text;
  return [...withoutLinks.matchAll(mention)].map(({ 0: written, index }) => {
    const [target, anchor] = written.split('#', 2);
    return { written, offset: index, anchor, target };
  });
}

/** Returns the anchors that GitHub creates for a page. A repeated heading gets the suffixes -1, -2 and so on. */
function anchorsOf(text) {
  const prose = text.replace(fencedCode, '');
  const anchors = new Set();
  for (const [, title] of prose.matchAll(/^#{1,6}\s+(.+?)\s*#*$/gm)) {
    const plain = title.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
    const base = plain.replace(/[^\p{L}\p{N}\s_-]/gu, '').replace(/\s/g, '-');
    let anchor = base;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${base}-${count}`;
    anchors.add(anchor);
  }
  for (const [, id] of prose.matchAll(/<a id="([^"]+)"/g)) anchors.add(id);
  return anchors;
}

function indexOf(page) {
  const directory = posix.dirname(page);
  const readme = `${directory}/README.md`;
  return directoriesWithIndex.includes(directory) && page !== readme ? readme : mainIndex;
}

/** Blanks out text, so that the offsets of what follows stay the same. */
function toSpaces(text) {
  return ' '.repeat(text.length);
}
