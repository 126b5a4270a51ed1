/** The NUTHATCH_* variables. */

export type Variables = Readonly<Record<string, string | undefined>>;

/** NUTHATCH_MAX_MEMORY for max-memory. */
export function variableOf(option: string): string {
  return `NUTHATCH_${option.toUpperCase().replaceAll('-', '_')}`;
}

/** Undefined if the variable is not set, or empty. */
export function variableText(variables: Variables, option: string): string | undefined {
  const variable = variableOf(option);
  const text = variables[variable] ?? '';
  return text === '' || isOfKubernetes(variable, text) ? undefined : text;
}

/** `docker run --env-file` keeps the quotes around values. In a secret they may belong to it. */
export function withoutQuotes(text: string, isSecret: boolean): string {
  return isSecret ? text : text.trim().replace(/^(["'])(.*)\1$/s, '$2');
}

/** Kubernetes sets variables such as NUTHATCH_PORT=tcp://... for a service named nuthatch. */
export function isOfKubernetes(variable: string, text: string): boolean {
  return (
    /^NUTHATCH_(SERVICE_|PORT_\d)/.test(variable) || (variable === 'NUTHATCH_PORT' && /^\w+:\/\//.test(text))
  );
}
