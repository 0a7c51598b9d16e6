/** Light and dark mode. The console follows the system until the user chooses. */
import { applyMode, Mode } from '@cloudscape-design/global-styles';
import { createStore } from '../api/store.ts';

const KEY = 'lockholm.mode';
const system = matchMedia('(prefers-color-scheme: dark)');
/** Whether dark mode is selected, by the user or else by the system. */
const isWanted = (): boolean => (localStorage.getItem(KEY) ?? (system.matches ? 'dark' : 'light')) === 'dark';

export const isDark = createStore(isWanted());

function apply(): void {
  isDark.set(isWanted());
  applyMode(isDark.get() ? Mode.Dark : Mode.Light);
}

export function toggleMode(): void {
  localStorage.setItem(KEY, isDark.get() ? 'light' : 'dark');
  apply();
}

apply();
system.addEventListener('change', apply);
addEventListener('beforeprint', () => applyMode(Mode.Light));
addEventListener('afterprint', apply);
