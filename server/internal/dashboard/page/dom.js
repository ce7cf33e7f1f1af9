// Typed access to the elements of index.html.

/** @type {(selector: string, parent?: ParentNode) => HTMLElement} */
export const find = (selector, parent = document) => /** @type {HTMLElement} */ (parent.querySelector(selector))

/** @type {(selector: string, parent?: ParentNode) => HTMLElement[]} */
export const findAll = (selector, parent = document) => /** @type {HTMLElement[]} */ ([...parent.querySelectorAll(selector)])

/** @type {(selector: string, parent?: ParentNode) => HTMLInputElement} */
export const findInput = (selector, parent) => /** @type {HTMLInputElement} */ (find(selector, parent))

/**
 * Gives list one child for each item. A child stays as long as its key does, and so keeps the focus.
 * @template T
 * @param {HTMLElement} list
 * @param {T[]} items
 * @param {{key: (item: T) => string, create: (item: T) => HTMLElement, fill: (child: HTMLElement, item: T) => void}} how
 */
export function updateChildren(list, items, {key, create, fill}) {
  const children = new Map(findAll(':scope > *', list).map(child => [child.dataset.key, child]))
  const keys = new Set(items.map(key))
  for (const [old, child] of children) {
    if (!keys.has(old ?? '')) child.remove()
  }
  items.forEach((item, i) => {
    const child = children.get(key(item)) ?? create(item)
    child.dataset.key = key(item)
    fill(child, item)
    if (list.children[i] !== child) list.insertBefore(child, list.children[i] ?? null)
  })
}

/**
 * Makes the children of parent look like fresh. Nodes that look right already stay, and so does a selection of their text.
 * It compares only tags, classes and texts.
 * @type {(parent: Node, fresh: Node[]) => void}
 */
export function patchChildren(parent, fresh) {
  const old = [...parent.childNodes]
  for (const surplus of old.slice(fresh.length)) surplus.remove()
  fresh.forEach((node, i) => {
    const kept = old[i]
    if (!kept) {
      parent.appendChild(node)
    } else if (kept instanceof Element && node instanceof Element && kept.tagName === node.tagName) {
      kept.className = node.className
      patchChildren(kept, [...node.childNodes])
    } else if (!kept.isEqualNode(node)) {
      kept.replaceWith(node)
    }
  })
}

/** @type {(error: unknown) => string} */
export const messageOf = error => /** @type {Error} */ (error).message
