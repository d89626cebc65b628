// Validates and copies namespace settings, and converts them between their stored and API forms. For example, the
// stored `ledgerKeepSeconds: 60` is `ledger: { keepSeconds: 60 }` in the API: its `apiName` is `ledger`, and its
// `apiField` is `keepSeconds`. The table `SETTINGS` declares these for each setting, along with its `presence`: whether
// a setting that was never set is stored anyway (`always`), appears only in API responses (`in-answers`), or is omitted
// (`if-set`).

import { MeridianError } from '../../base/errors.ts';
import {
  type NamespaceSetting,
  type NamespaceSettingName,
  SETTINGS,
  type SettingValue,
  type StoredSettings,
} from './namespace.ts';

/** The settings to give a namespace. Omitted settings keep their values. */
export type NamespaceChange = { readonly [Name in NamespaceSettingName]?: SettingValue<Name> | undefined };

type ApiNameOf<Name extends NamespaceSettingName> = (typeof SETTINGS)[Name]['apiName'];
type ApiValue<Name extends NamespaceSettingName> = (typeof SETTINGS)[Name] extends {
  apiField: infer Field extends string;
}
  ? Readonly<Record<Field, SettingValue<Name>>>
  : SettingValue<Name>;

/**
 * The settings' names in the API. Code that must handle every setting uses a `Record` keyed by these names, so that the
 * compiler catches a missing setting.
 */
export type ApiName = ApiNameOf<NamespaceSettingName>;
/** The settings with their names and forms in the API. */
export type ApiSettings = { readonly [Name in NamespaceSettingName as ApiNameOf<Name>]?: ApiValue<Name> };

export type NamedSetting = NamespaceSetting & { readonly name: NamespaceSettingName };

/** All settings, in the order in which the API shows them. */
export const ALL_SETTINGS: readonly NamedSetting[] = Object.entries<NamespaceSetting>(SETTINGS).map(
  ([name, setting]): NamedSetting => ({ ...setting, name: name as NamespaceSettingName }),
);

/** All settings, with the given ones first. Definitions are stored as JSON, so their bytes depend on the order of their fields. */
export function settingsStartingWith(...names: readonly NamespaceSettingName[]): readonly NamedSetting[] {
  const first = names.flatMap((wanted) => ALL_SETTINGS.filter(({ name }) => name === wanted));
  return [...new Set([...first, ...ALL_SETTINGS])];
}

const STORED_ORDER = settingsStartingWith('mode', 'conflict', 'partitionBy');

function valuesByName(settings: readonly NamedSetting[], value: (setting: NamedSetting) => unknown): object {
  return Object.fromEntries(settings.map((setting) => [setting.name, value(setting)]));
}

/** The settings of a definition in which none was set explicitly. */
export const DEFAULT_SETTINGS = valuesByName(
  ALL_SETTINGS.filter(({ presence }) => presence === 'always'),
  ({ defaultValue }) => defaultValue,
) as StoredSettings;

/** The value of each setting if an API response omits it. */
export const API_DEFAULTS = toApi(
  valuesByName(ALL_SETTINGS, ({ defaultValue }) => defaultValue),
) as Required<ApiSettings>;

/** Extracts the settings from an object that has other fields too. */
export function settingsOf(from: StoredSettings): StoredSettings {
  return valuesByName(STORED_ORDER, ({ name }) => from[name]) as StoredSettings;
}

/** The change that creates a namespace with the same settings as `model`. */
export function changeCopyingSettings(model: StoredSettings): NamespaceChange {
  // A stored definition without `partitionBy` means `key`, but a new namespace would default to `tag`, so state it.
  return { ...settingsOf(model), partitionBy: model.partitionBy ?? 'key' };
}

/**
 * The stored form of each of `settings` that the change specifies. A setting's `unsetBy` value, such as `null` for a
 * quota, removes the setting. The result then has it as `undefined`.
 */
export function toStoredSettings(change: NamespaceChange, settings = ALL_SETTINGS): Partial<StoredSettings> {
  const specified = settings.filter(({ name }) => change[name] !== undefined);
  return valuesByName(specified, ({ name, unsetBy }) => (change[name] === unsetBy ? undefined : change[name]));
}

/**
 * Performs the checks that need no knowledge of the cluster.
 * @throws INVALID_NAMESPACE
 */
export function checkSettings(change: NamespaceChange): void {
  for (const { name, apiName, apiField, check } of ALL_SETTINGS) {
    const value = change[name];
    if (!check || value === undefined || value === null) continue;
    const { minimum, maximum } = check.range;
    if (typeof value === 'number' && Number.isInteger(value) && value >= minimum && value <= maximum) continue;
    const field = apiField ? `${apiName}.${apiField}` : apiName;
    const detail = `"${field}" must be a whole number of ${check.unit} ${check.rangeText}.`;
    throw new MeridianError('INVALID_NAMESPACE', detail, { field });
  }
}

/** Converts settings to their API form, omitting any that are `undefined`. */
export function toApi(change: NamespaceChange): ApiSettings {
  return Object.fromEntries(
    ALL_SETTINGS.filter(({ name }) => change[name] !== undefined).map(({ name, apiName, apiField }) => [
      apiName,
      apiField ? { [apiField]: change[name] } : change[name],
    ]),
  );
}

export function fromApi(apiSettings: { readonly [Name in ApiName]?: Partial<ApiSettings[Name]> }): NamespaceChange {
  return valuesByName(ALL_SETTINGS, ({ apiName, apiField }) => {
    const value: unknown = apiSettings[apiName as ApiName];
    return apiField ? (value as Record<string, unknown> | undefined)?.[apiField] : value;
  });
}

type AlwaysShown = {
  [Name in NamespaceSettingName]: (typeof SETTINGS)[Name]['presence'] extends 'if-set' ? never : ApiNameOf<Name>;
}[NamespaceSettingName];
type ShownSettings = ApiSettings & Required<Pick<ApiSettings, AlwaysShown>>;

/** The settings of a namespace as the API shows them. */
export function settingsForResponse(settings: StoredSettings): ShownSettings {
  const shownValue = ({ name, presence, defaultValue }: NamedSetting): unknown =>
    presence === 'in-answers' ? (settings[name] ?? defaultValue) : settings[name];
  return toApi(valuesByName(ALL_SETTINGS, shownValue)) as ShownSettings;
}
