import type { ComponentChildren, VNode } from 'preact';

interface ConfirmationProps {
  /** The question. */
  readonly children: ComponentChildren;
  readonly onDelete: () => void;
  readonly onCancel: () => void;
}

/** Asks before a deletion. */
export function DeleteConfirmation({ children, onDelete, onCancel }: ConfirmationProps): VNode {
  return (
    <div role="alert">
      <p>{children}</p>
      <p class="buttons">
        <button type="button" class="danger" onClick={onDelete}>
          Delete
        </button>
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      </p>
    </div>
  );
}
