// Writes into the document. Strings enter it as text, never as markup.

/** @typedef {Node | string} Content */

/** What each list was last drawn from. @type {Map<string, string>} */
const drawn = new Map()

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id))

/** @type {(id: string) => HTMLInputElement | HTMLSelectElement} */
export const field = (id) => /** @type {HTMLInputElement} */ (byId(id))

/**
 * @param {string} tag
 * @param {string} className
 * @param {Content[]} children
 * @returns {HTMLElement}
 */
export function element(tag, className, ...children) {
  const made = Object.assign(document.createElement(tag), { className })
  made.append(...children)
  return made
}

/** @type {(id: string, ...content: Content[]) => void} */
export const write = (id, ...content) => byId(id).replaceChildren(...content)

/**
 * Leaves an element alone while its data is the same, and with it the focus and the selection.
 * @param {string} id
 * @param {unknown} data
 * @param {() => Content[]} draw
 */
export function redraw(id, data, draw) {
  const text = JSON.stringify(data)
  if (drawn.get(id) === text) return
  drawn.set(id, text)
  const focused = document.activeElement
  write(id, ...draw())
  if (focused?.id && !focused.isConnected) document.getElementById(focused.id)?.focus()
}

/**
 * Replaces the options of a list, and keeps the choice if it is still among them.
 * @param {string} id
 * @param {{ value: string, label: string }[]} options
 */
export function offer(id, options) {
  const chosen = field(id).value
  redraw(id, options, () =>
    options.map(({ value, label }) => new Option(label, value, false, value === chosen)),
  )
}
