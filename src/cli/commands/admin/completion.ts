/**
 * `lockholm admin completion`: prints the shell completion script. The script contains all command names and
 * flags, so pressing Tab starts no process.
 */
import type { Command, CommandUnknownOpts } from 'commander';
import { print } from '../../terminal/output.ts';

/** Registers the command. `loadAll` returns a program with every command loaded. */
export function registerCompletion(admin: Command, loadAll: () => Promise<Command>): void {
  admin
    .command('completion')
    .summary('Print the completion script for bash and zsh')
    .description(
      'Print the completion script for bash and zsh. To load it, run: source <(lockholm admin completion)',
    )
    .action(async () => print(scriptFor(await loadAll())));
}

/** Returns a branch of a `case` statement for `command`, and for each command below it. */
function branchesOf(command: CommandUnknownOpts, words: string): readonly string[] {
  const help = command.createHelp();
  const below = help.visibleCommands(command);
  const flags = [...command.options.flatMap(({ long }) => long ?? []), '--help'];
  return [
    `      '${words}') names='${below.map((each) => each.name()).join(' ')}' flags='${flags.join(' ')}' ;;`,
    ...below.flatMap((each) => branchesOf(each, `${words} ${each.name()}`)),
  ];
}

const scriptFor = (program: Command): string => `_lockholm() {
  local typed=lockholm names flags word="\${COMP_WORDS[COMP_CWORD]}" i
  for ((i = 1; i <= COMP_CWORD; i++)); do
    case "$typed" in
${branchesOf(program, 'lockholm').join('\n')}
      *) names= ;;
    esac
    typed="$typed \${COMP_WORDS[i]}"
  done
  case "$word" in -*) names="$flags" ;; esac
  COMPREPLY=($(compgen -W "$names" -- "$word"))
}
if [ -n "\${ZSH_VERSION-}" ]; then
  command -v compdef >/dev/null || { autoload -Uz compinit && compinit; }
  autoload -Uz bashcompinit && bashcompinit
fi
complete -o default -F _lockholm lockholm`;
