import { plainKeyOf } from '@meridian/core/base/ids';
import { type RunningLayout, withChangeCancelled } from '@meridian/core/cluster/definitions/layout-definition';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Store } from '../../../ports/store.ts';
import type { DefinitionRegisters } from '../../namespaces/definition-registers.ts';
import type { NodeContext } from '../../store/context.ts';
import { scanNamespacePages } from '../../store/rows/pages.ts';
import type { LayoutAgreement } from '../layout-agreement.ts';
import { definesStrandedNamespace, formatStrandedMessage, isDefinitionStranded } from '../stranded-namespaces.ts';

type Dependencies = Pick<NodeContext, 'log' | 'store'>;

const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };
const OPTIONS = { requestId: 'layout', level: 'strong', timeoutMs: 5_000 } as const;

/**
 * Cancels a layout change if it would leave a namespace without replicas. The change was checked
 * before it started, but a namespace may have been created just after that check.
 * For example, a change removes Tokyo just as a client creates a namespace with replicas only in Tokyo.
 * Every store checks the namespace definitions that it has accepted in Paxos. No such namespace can slip through: once
 * a store knows of the change, its Paxos acceptor rejects the definition. So any store that has accepted the definition
 * did so before it ran this check, and finds the definition here.
 * Returns whether the change may continue.
 * @throws QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN; the caller must then retry
 */
export async function cancelIfStranding(
  { store, log }: Dependencies,
  agreement: LayoutAgreement,
  namespaces: DefinitionRegisters,
  running: RunningLayout,
): Promise<boolean> {
  const names = await strandedBy(running, store, namespaces);
  if (names.length === 0) return true;
  const reason = formatStrandedMessage(names);
  // Cancel only if the layout is still in the phase (`epoch`) that was checked.
  await agreement.change(OPTIONS, (currentLayout) =>
    currentLayout?.running?.epoch === running.epoch ? withChangeCancelled(currentLayout, reason) : undefined,
  );
  log.warn(
    { event: 'layout.change_cancelled', reason },
    'the layout change was cancelled; the previous layout stays in effect',
  );
  return false;
}

/** The names of the namespaces that the layout change `running` would *strand*: leave without replicas. */
async function strandedBy(
  running: RunningLayout,
  store: Store,
  namespaces: DefinitionRegisters,
): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const rows of scanNamespacePages(store, CATALOG_NAMESPACE, PAGE))
    for (const { key, record } of rows) {
      const value = isRegisterBytes(record) ? decodeRegister(record).accepted?.value : undefined;
      if (!value || !definesStrandedNamespace(key, value, running)) continue;
      const name = plainKeyOf(key);
      const { definition, version } = await namespaces.refresh(name, OPTIONS);
      // The namespace is also at risk if the definition that this store has accepted is newer than the chosen one, because another node may
      // still complete that Paxos round.
      if (value.version > version || (definition && isDefinitionStranded(name, definition, running))) names.push(name);
    }
  return names;
}
