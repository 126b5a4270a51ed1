/** The managed hosts, on which ALTER SYSTEM does not work. docs/guide/postgres-operations.md has the same advice. */

export interface Host {
  /** How to set `wal_level` to logical. */
  readonly walLevel: string;
  /** A role that takes the place of the REPLICATION attribute. */
  readonly replicationRole?: string;
  /** How to create the role, if SQL cannot. */
  readonly createRole?: string;
}

/** The hosts by the role that each gives its administrators. */
export const HOSTS: Readonly<Record<string, Host>> = {
  rds_superuser: {
    walLevel: 'On RDS and Aurora, set rds.logical_replication to 1 in the parameter group.',
    replicationRole: 'rds_replication',
  },
  cloudsqlsuperuser: { walLevel: 'On Cloud SQL, turn on the flag cloudsql.logical_decoding.' },
  azure_pg_admin: { walLevel: 'On Azure, change it in the server parameters.' },
  neon_superuser: {
    walLevel: 'On Neon, turn on logical replication in the settings of the project.',
    createRole: 'On Neon, create it in the console.',
  },
};
