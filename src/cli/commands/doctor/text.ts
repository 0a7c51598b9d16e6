import { canBeAccepted, type NamedFinding, nameOf } from '../../doctor/diagnose.ts';
import { print, printLines } from '../../terminal/output.ts';

/** Prints the findings by level, with the problems last. `problems` is their number. */
export function showFindings(findings: readonly NamedFinding[], problems: number): void {
  const at = (level: NamedFinding['Level']) => findings.filter(({ Level }) => Level === level);
  print(
    `Passed: ${
      at('ok')
        .map(({ Check }) => Check)
        .join(', ') || 'nothing'
    }.`,
  );
  for (const { Check, Detail } of at('ok')) if (Detail !== undefined) printLines([`  ${Check}: ${Detail}`]);
  if (at('skipped').length > 0) print('\nNot checked:');
  for (const { Check, Detail, Command } of at('skipped'))
    printLines([`  ${Check}: ${Detail}`, ...(Command === undefined ? [] : [`    ${Command}`])]);
  for (const { Level, Check, Detail, Command } of [...at('note'), ...at('accepted'), ...at('problem')])
    printLines(['', `${Level.toUpperCase()} ${Check}: ${Detail}`, `  ${Command}`]);
  const acceptable = new Set(findings.filter(canBeAccepted).map(nameOf));
  if (acceptable.size > 0)
    print(`\nIf one is intentional, give --accept its name: ${[...acceptable].join(' ')}`);
  const count = `${problems || 'No'} ${problems === 1 ? 'problem' : 'problems'}`;
  print(`\n${count}. What only a person can check is in docs/deployment/production-setup.md#checklist.`);
}
