/** Reads the NUTHATCH_* environment variables. */

export type Variables = Readonly<Record<string, string | undefined>>;

/** Returns the environment variable for an option, such as NUTHATCH_MAX_MEMORY for max-memory. */
export function variableOf(option: string): string {
  return `NUTHATCH_${option.toUpperCase().replaceAll('-', '_')}`;
}

/** Returns the value of an option's variable, or undefined if it is unset, is empty, or was set by Kubernetes. */
export function variableText(variables: Variables, option: string): string | undefined {
  const variable = variableOf(option);
  const text = variables[variable] ?? '';
  return text === '' || isOfKubernetes(variable, text) ? undefined : text;
}

/**
 * Removes the quotes around a value, which `docker run --env-file` leaves in place. Secrets are not changed, because
 * the quotes may be part of the secret.
 */
export function withoutQuotes(text: string, isSecret: boolean): string {
  return isSecret ? text : text.trim().replace(/^(["'])(.*)\1$/s, '$2');
}

/** Kubernetes sets variables such as NUTHATCH_PORT=tcp://... for a service named nuthatch. */
export function isOfKubernetes(variable: string, text: string): boolean {
  return (
    /^NUTHATCH_(SERVICE_|PORT_\d)/.test(variable) || (variable === 'NUTHATCH_PORT' && /^\w+:\/\//.test(text))
  );
}
