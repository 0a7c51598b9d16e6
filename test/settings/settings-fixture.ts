import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { loadSettings, type Settings, SettingsError } from '../../src/settings/settings.ts';

export const folder = mkdtempSync(join(tmpdir(), 'lockholm-settings-'));
after(() => rmSync(folder, { recursive: true, force: true }));

export const load = (
  flags: Readonly<Record<string, string>> = {},
  env: Readonly<Record<string, string>> = {},
): Settings => loadSettings({ flags, env, cwd: folder });

/** Writes a settings file and names it in the way that messages do. */
export function file(text: string, name = 'lockholm.yaml'): string {
  writeFileSync(join(folder, name), text);
  return name;
}

export function problems(run: () => unknown): readonly string[] {
  try {
    run();
  } catch (error) {
    if (error instanceof SettingsError) return error.problems;
    throw error;
  }
  throw new Error('no setting was refused');
}
