// Renders TypeDoc's model of the exports as Markdown, in the style of the Node.js documentation: a heading, the
// signature, the description, and a list of parameters. typedoc-plugin-markdown is not used because it adds a heading
// and a table for every part of every signature, which makes the pages several times as long.
//
// All code blocks are marked `no-run`, so that the tests of the docs compile the examples but do not run them.
// Declarations are also marked `signature`, because they would not compile on their own.

import { ReflectionKind as Kind } from 'typedoc';

const notice =
  '<!-- `npm run tool -- api-docs` generates this page from the JSDoc in src/. Do not edit it. -->';
/** A longer signature is shown with one parameter on each line. */
const maxSignatureColumns = 100;
const sections = [
  ['Functions', Kind.Function],
  ['Classes', Kind.Class],
  ['Types', Kind.Interface | Kind.TypeAlias],
  ['Constants', Kind.Variable],
];
const tagTitles = { '@defaultValue': 'Default', '@default': 'Default', '@see': 'See also' };

export function renderIndex(modules) {
  const rows = modules.map(({ name, page, summary }) => `| [\`${name}\`](${page}) | ${summary} |`);
  return `${paragraphs(
    notice,
    '# API reference',
    'The package has the following entry points. Each of them works with both `import` and `require`.',
    ['| Entry point | Contents |', '| --- | --- |', ...rows].join('\n'),
    'If you are new to Nuthatch, read [Getting started](../../start.md) first.',
  )}\n`;
}

/** Returns `[file name, text]` for each module. */
export function renderPages(modules) {
  return modules.map((module) => [module.page, new Page(module, modules).render()]);
}

class Page {
  #module;
  /** The link target of each export. An export of this page wins over one with the same name on another page. */
  #targets = new Map();

  constructor(module, modules) {
    this.#module = module;
    for (const { page, exports } of [...modules, module]) {
      const isOwn = page === module.page;
      // A function of another page may have the name of a type that is not exported, such as `Cached`.
      for (const one of exports.filter(({ signatures }) => isOwn || signatures === undefined))
        this.#targets.set(one.name, `${isOwn ? '' : page}#${anchorOf(titleOf(one))}`);
    }
  }

  render() {
    const { name, summary, first, deprecated } = this.#module;
    const rank = (one) => (first.includes(one.name) ? first.indexOf(one.name) : first.length);
    const exports = this.#module.exports.toSorted(
      (a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name, 'en'),
    );
    const groups = sections
      .map(([title, kind]) => [title, exports.filter((one) => resolved(one).kindOf(kind))])
      .filter(([, group]) => group.length > 0);
    const text = paragraphs(
      notice,
      `# \`${name}\``,
      `${summary} The [index](README.md) lists the other entry points.`,
      groups
        .map(([title, group]) => `- **${title}:** ${group.map((one) => this.#link(one.name)).join(', ')}`)
        .join('\n'),
      groups.flatMap(([, group]) => group.map((one) => this.#export(one))),
      deprecated.length > 0 && [
        '## Deprecated exports',
        'These exports still work, but new code should not use them. Your editor shows their documentation.',
        `${deprecated.map(code).join(', ')}.`,
      ],
    );
    return `${text.replace(/[ \t]+$/gm, '')}\n`;
  }

  #export(exported) {
    const { name } = exported;
    const one = resolved(exported);
    const heading = `## ${titleOf(exported)}`;
    if (one.kindOf(Kind.Function)) return paragraphs(heading, this.#signatures(`function ${name}`, one));
    const generics = typeParametersOf(one);
    if (one.kindOf(Kind.Variable) || one.type !== undefined) {
      const declaration = one.kindOf(Kind.Variable)
        ? `const ${name}: ${typeOf(one)};`
        : `type ${name}${generics} = ${one.type};`;
      const members = one.type?.declaration?.children?.filter((member) => member.comment) ?? [];
      return paragraphs(
        heading,
        codeBlock(wrapType(declaration)),
        this.#comment(one.comment),
        this.#properties(members),
        this.#related(declaration, name),
      );
    }
    // Members of a base type are documented there, unless the base type is not exported.
    const bases = (one.extendedTypes ?? []).filter((base) => this.#targets.has(base.name));
    const isInBase = (member) =>
      bases.some((base) => base.reflection?.getChildByName([member.name]) && member.inheritedFrom);
    const members = (one.children ?? []).filter((member) => !isInBase(member) && !member.isDeprecated());
    const methods = members.filter((member) => member.signatures?.length > 0);
    const oldMembers = (one.children ?? []).filter((member) => !isInBase(member) && member.isDeprecated());
    const owner = name[0].toLowerCase() + name.slice(1);
    return paragraphs(
      heading,
      this.#comment(one.comment),
      generics && `Type parameters: ${code(generics)}.`,
      bases.length > 0 &&
        `It extends ${bases.map((base) => this.#link(base.name)).join(' and ')} and inherits the members that are listed there.`,
      one.signatures && this.#signatures('', one),
      this.#properties(members.filter((member) => !methods.includes(member))),
      oldMembers.length > 0 &&
        `Deprecated members: ${oldMembers.map((member) => code(member.name)).join(', ')}.`,
      methods.length > 5 &&
        `Methods: ${methods
          .filter((method) => method.kindOf(Kind.Method))
          .map(({ name: method }) => `[${code(method)}](#${anchorOf(owner + method)})`)
          .join(', ')}.`,
      methods.map((method) =>
        method.kindOf(Kind.Constructor)
          ? paragraphs(`### \`new ${name}()\``, this.#signatures(`new ${name}`, method))
          : paragraphs(
              `### \`${method.flags.isStatic ? name : owner}.${method.name}()\``,
              this.#signatures(method.name + (method.flags.isOptional ? '?' : ''), method),
            ),
      ),
    );
  }

  /** Shows all overloads in one code block, and each distinct description once. */
  #signatures(name, { signatures, comment }) {
    const declarations = signatures.map((signature) => signatureOf(name, signature)).join('\n');
    const descriptions = signatures.map((signature) => {
      const parameters = (signature.parameters ?? [])
        .filter((parameter) => parameter.comment)
        .map((parameter) => listItem(`${code(parameter.name)}: ${this.#comment(parameter.comment)}`));
      return this.#comment(signature.comment ?? comment, parameters.join('\n'));
    });
    return paragraphs(codeBlock(declarations), [...new Set(descriptions)], this.#related(declarations));
  }

  #properties(members) {
    const items = members.map((member) => {
      const type = typeOf(member);
      const names = this.#namesIn(type);
      const shownType = names.length === 1 ? `[${code(type)}](${this.#targets.get(names[0])})` : code(type);
      const description = this.#comment(member.comment ?? member.getSignature?.comment);
      const head = `**${code(member.name)}** (${shownType}${member.flags.isStatic ? ', static' : ''}${member.flags.isOptional ? ', optional' : ''})`;
      return listItem(
        `${head}${description && `: ${description}`}${names.length > 1 ? `\n${this.#related(type)}` : ''}`,
      );
    });
    return items.join('\n');
  }

  /** Renders the summary of a comment, then `parameters`, and then its tags. */
  #comment(comment, parameters = '') {
    const tags = (comment?.blockTags ?? []).map(({ tag, name, content, typeAnnotation }) => {
      let title = tagTitles[tag] ?? tag[1].toUpperCase() + tag.slice(2);
      if (typeAnnotation) title += ` ${this.#link(typeAnnotation.replace(/^\{|\}$/g, ''))}`;
      let text = this.#text(content);
      // TypeDoc puts a default value into a code block, which is too much for one line.
      if (title === 'Default') text = text.replace(/^```.*\n(.*)\n```$/, '`$1`');
      return text.includes('```') ? paragraphs(`**${title}:** ${name ?? ''}`, text) : `**${title}:** ${text}`;
    });
    return paragraphs(this.#text(comment?.summary ?? []), parameters, tags);
  }

  #text(parts) {
    const texts = parts.map(({ kind, text }) => {
      if (kind === 'inline-tag') return this.#link(text);
      if (kind === 'code')
        return text.replace(/^```(\w*).*/, (_, language) => `\`\`\`${language || 'ts'} no-run`);
      if (kind !== 'text') return text;
      return text
        .replaceAll('<', '\\<')
        .replace(/(?<![\w/[(])docs\/([\w/-]+\.md(?:#[\w-]+)?)/g, '[$&](../../$1)');
    });
    return texts.join('').trim();
  }

  /** Links to the exported types that a piece of code mentions, since a code block cannot contain links. */
  #related(declaration, ownName) {
    const names = this.#namesIn(declaration.replace(/^new \w+/gm, '')).filter((name) => name !== ownName);
    return names.length > 0 ? `See ${names.map((name) => this.#link(name)).join(', ')}.` : '';
  }

  #namesIn(declaration) {
    return [...new Set(declaration.match(/\b[A-Z]\w+/g))].filter((name) => this.#targets.has(name));
  }

  /** A name that is not exported is shown without a link. */
  #link(name) {
    return this.#targets.has(name) ? `[${code(name)}](${this.#targets.get(name)})` : code(name);
  }
}

/** TypeDoc describes a name that two entry points export only once, and refers to that from the other. */
function resolved(reflection) {
  return reflection.isReference() ? reflection.getTargetReflectionDeep() : reflection;
}

function titleOf(reflection) {
  const one = resolved(reflection);
  if (one.kindOf(Kind.Function)) return code(`${reflection.name}()`);
  const kind = one.kindOf(Kind.Class) ? 'Class' : one.kindOf(Kind.Variable) ? 'Constant' : 'Type';
  return `${kind}: ${code(reflection.name)}`;
}

/** Returns the anchor that GitHub creates for a heading. */
function anchorOf(title) {
  return title
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}

function typeOf(member) {
  return String(member.type ?? member.getSignature?.type ?? 'unknown');
}

function typeParametersOf({ typeParameters = [] }) {
  const shown = typeParameters.map(
    (one) => `${one.name}${one.type ? ` extends ${one.type}` : ''}${one.default ? ` = ${one.default}` : ''}`,
  );
  return shown.length > 0 ? `<${shown.join(', ')}>` : '';
}

function signatureOf(name, signature) {
  const parameters = (signature.parameters ?? []).map(({ name: parameter, flags, type, defaultValue }) => {
    const isOptional = flags.isOptional || defaultValue !== undefined;
    return `${flags.isRest ? '...' : ''}${parameter === '__namedParameters' ? 'options' : parameter}${isOptional ? '?' : ''}: ${type}`;
  });
  const head = name + typeParametersOf(signature);
  const result = signature.kindOf(Kind.ConstructorSignature) ? '' : `: ${signature.type}`;
  const oneLine = `${head}(${parameters.join(', ')})${result};`;
  if (oneLine.length <= maxSignatureColumns) return oneLine;
  return `${head}(\n${parameters.map((parameter) => `  ${wrapType(parameter).replaceAll('\n', '\n  ')},\n`).join('')})${result};`;
}

/** Breaks a long declaration into lines, after a member of an object or before a member of a union. */
function wrapType(declaration) {
  const lines = [''];
  for (const piece of declaration.split(/(?<=;) | (?=\| )/)) {
    const last = lines.at(-1);
    if (last !== '' && last.length + piece.length >= maxSignatureColumns) lines.push(`  ${piece}`);
    else lines[lines.length - 1] = last === '' ? piece : `${last} ${piece}`;
  }
  return lines.join('\n');
}

function code(text) {
  return text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``;
}

function codeBlock(text) {
  return `\`\`\`ts no-run signature\n${text}\n\`\`\``;
}

function listItem(text) {
  return `- ${text.replaceAll('\n', '\n  ')}`;
}

/** Joins the parts with blank lines. A part may be a list of parts, and empty or false parts are left out. */
function paragraphs(...parts) {
  return parts.flat().filter(Boolean).join('\n\n');
}
