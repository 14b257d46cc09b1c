// Declares what a feature states about a command that it adds to the command line.

export interface Help {
  /** Arguments after the command's name. */
  readonly usage: readonly string[];
  readonly summary: string;
  readonly text: string;
}

export interface FeatureCommand {
  readonly name: string;
  /** `after`: the core's command that precedes this one in the overview. Absent: only a node starts the command. */
  readonly help?: Help & { readonly after: string };
  /** Imports the command's code only now, so that other commands don't pay for it. */
  run(args: readonly string[]): Promise<void>;
}

/** Help for the options that name a node and log in there. */
export const TARGET = `  --to HOST:PORT        any member; or --config FILE, a node's configuration, which has its address and login.
                        With neither: the node that the variables HOLDFAST_… configure, as in its container
  --user U              the user to log in as (default)
  --askpass             prompt for the password. It can also come from --password-file FILE or the variable REDISCLI_AUTH,
                        or from --password P, which other users can see in the process list
  --tls                 if PORT is a tls-port; with --cacert FILE, and --cert FILE --key FILE for a client certificate
  --any-name            accept every certificate of that CA, whatever its name; only for a CA of your own`;
