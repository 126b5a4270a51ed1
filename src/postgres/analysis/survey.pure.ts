/**
 * Lists everything that a tree mentions, without regard to its structure. No table or function can thus hide in a place that the
 * rest of the analysis does not look at. A kind of node that is not known could read anything, and makes the query unclear.
 */
import { constantOf, ENTRY, parameterIndexOf, withoutCasts } from './built-ins.pure.js';
import { hasClockLiteral, mayNameClock } from './clock.pure.js';
import { LOGIN, ROLE, settingNamed } from './settings.pure.js';
import type { TreeNode } from './tree.pure.js';
import { OR_DECLARE, UnclearError } from './unclear.pure.js';

/** These nodes compute their result from their children alone. */
const PLAIN_NODES = new Set(
  `QUERY RTEPERMISSIONINFO ALIAS FROMEXPR JOINEXPR RANGETBLREF TARGETENTRY GROUPINGSET WINDOWCLAUSE COMMONTABLEEXPR CTESEARCHCLAUSE
  SETOPERATIONSTMT RANGETBLFUNCTION GROUPINGFUNC SUBSCRIPTINGREF NAMEDARGEXPR BOOLEXPR SUBLINK FIELDSELECT RELABELTYPE ARRAYCOERCEEXPR
  CONVERTROWTYPEEXPR COLLATEEXPR CASEEXPR CASEWHEN CASETESTEXPR ARRAYEXPR ROWEXPR COALESCEEXPR MINMAXEXPR NULLTEST BOOLEANTEST
  JSONCONSTRUCTOREXPR JSONRETURNING JSONFORMAT JSONVALUEEXPR JSONISPREDICATE`.split(/\s+/),
);
const FUNCTION_FIELDS: Readonly<Record<string, string>> = {
  FUNCEXPR: 'funcid',
  AGGREF: 'aggfnoid',
  WINDOWFUNC: 'winfnoid',
};
const OPERATOR_FIELDS: Readonly<Record<string, readonly string[]>> = {
  OPEXPR: ['opno'],
  DISTINCTEXPR: ['opno'],
  NULLIFEXPR: ['opno'],
  SCALARARRAYOPEXPR: ['opno'],
  SORTGROUPCLAUSE: ['eqop', 'sortop'],
  CTECYCLECLAUSE: ['cycle_mark_neop'],
};
const TYPE_FIELDS = ['vartype', 'consttype', 'paramtype', 'resulttype', 'funcresulttype', 'row_typeid'];
const KNOWN_ENTRIES = new Set<number>(Object.values(ENTRY));
const SYSTEM_COLUMNS = ['ctid', 'xmin', 'cmin', 'xmax', 'cmax', 'tableoid'];
/** The type of `CURRENT_USER` and its relatives. All other such keywords read the clock. */
const NAME_TYPE = 19;
/** The numbers of those keywords. An unknown one is taken for the role. */
const KEYWORD = { sessionUser: 12, catalog: 13, schema: 14 };
/** The two forms of `current_setting`. */
const CURRENT_SETTING = new Set([2077, 3294]);

/** A string that is converted to a type. If that type contains a time, the conversion may read the clock. */
interface Conversion {
  readonly type: number;
  /** The index of the parameter that has the string. Without it, the string must be assumed to name the clock. */
  readonly parameter: number | undefined;
}

export class Survey {
  readonly functions = new Set<number>();
  readonly operators = new Set<number>();
  readonly types = new Set<number>();
  /** The domains whose checks the query runs. */
  readonly domains = new Set<number>();
  readonly conversions: Conversion[] = [];
  readonly settings: string[] = [];
  /** The indexes of the parameters that name a setting. */
  readonly settingParameters: number[] = [];
  readonly tableEntries: TreeNode[] = [];
  usesView = false;
  hasClockKeyword = false;
  hasSchemaKeyword = false;
  readonly #hasClockLiteral: boolean;

  constructor(query: TreeNode, text: string) {
    this.#hasClockLiteral = hasClockLiteral(text);
    query.walk((node) => {
      for (const field of TYPE_FIELDS) if (node.has(field)) this.types.add(node.number(field));
      if (!PLAIN_NODES.has(node.kind)) this.#note(node);
      return true;
    });
  }

  #note(node: TreeNode): void {
    const { kind } = node;
    this.noteSetting(node);
    if (kind in FUNCTION_FIELDS) this.functions.add(node.number(FUNCTION_FIELDS[kind]));
    else if (kind in OPERATOR_FIELDS)
      for (const field of OPERATOR_FIELDS[kind]) this.operators.add(node.number(field));
    else if (kind === 'ROWCOMPAREEXPR') for (const oid of node.numbers('opnos')) this.operators.add(oid);
    else if (kind === 'COERCETODOMAIN') this.domains.add(node.number('resulttype'));
    else if (kind === 'SQLVALUEFUNCTION') this.hasClockKeyword ||= node.number('type') !== NAME_TYPE;
    else if (kind === 'CONST' || kind === 'PARAM' || kind === 'COERCEVIAIO') this.noteConversion(node);
    else if (kind === 'RANGETBLENTRY') this.#noteEntry(node);
    else if (kind === 'VAR') this.checkColumn(node.number('varattno'));
    else
      this.rejectUnknown(kind === 'TABLESAMPLECLAUSE' ? 'TABLESAMPLE' : `an expression of the kind ${kind}`);
  }

  noteSetting(node: TreeNode): void {
    if (node.kind === 'SQLVALUEFUNCTION' && node.number('type') === NAME_TYPE) {
      const keyword = node.number('op');
      if (keyword === KEYWORD.schema) this.hasSchemaKeyword = true;
      else if (keyword !== KEYWORD.catalog)
        this.settings.push(keyword === KEYWORD.sessionUser ? LOGIN : ROLE);
    } else if (node.kind === 'FUNCEXPR' && CURRENT_SETTING.has(node.number('funcid'))) {
      const name = withoutCasts(node.item('args', 1));
      const parameter = parameterIndexOf(name);
      if (parameter === undefined) this.settings.push(...settingNamed(constantOf(name)));
      else this.settingParameters.push(parameter);
    }
  }

  #noteEntry(entry: TreeNode): void {
    if (!KNOWN_ENTRIES.has(entry.number('rtekind')))
      this.rejectUnknown('a source of rows such as XMLTABLE or JSON_TABLE');
    if (isTable(entry)) this.tableEntries.push(entry);
    else this.usesView ||= entry.has('relkind') && entry.word('relkind') === 'v';
  }

  noteConversion(node: TreeNode): void {
    if (node.kind === 'COERCEVIAIO') {
      const input = withoutCasts(node.child('arg'));
      const constant = constantOf(input);
      if (constant === undefined || mayNameClock(constant))
        this.conversions.push({ type: node.number('resulttype'), parameter: parameterIndexOf(input) });
    } else if (parameterIndexOf(node) !== undefined)
      this.conversions.push({ type: node.number('paramtype'), parameter: parameterIndexOf(node) });
    else if (node.kind === 'CONST' && this.#hasClockLiteral)
      this.conversions.push({ type: node.number('consttype'), parameter: undefined });
  }

  checkColumn(number: number): void {
    if (number < 0)
      throw new UnclearError(
        `The query reads the system column ${SYSTEM_COLUMNS[-number - 1] ?? number}, which can change without a trace in the log. Leave that column out.`,
      );
  }

  rejectUnknown(what: string): void {
    throw new UnclearError(
      `The query uses ${what}, which cannot be analyzed. Rewrite it without that, ${OR_DECLARE}`,
    );
  }
}

/** A view has been replaced by its query, but PostgreSQL 15 keeps an entry for it to check privileges. */
export function isTable(entry: TreeNode): boolean {
  return entry.number('rtekind') === ENTRY.relation && entry.word('relkind') !== 'v';
}
