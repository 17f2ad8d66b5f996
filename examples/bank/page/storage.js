// What the page remembers, in IndexedDB. It can hold a private key that no script can read.

const STORE = 'values'

/**
 * @template T
 * @param {IDBRequest<T>} request
 * @returns {Promise<T>}
 */
function resultOf(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })
}

/** Values by name. All tabs of one origin share them. */
export class Storage {
  #database

  /** @param {IDBDatabase} database */
  constructor(database) {
    this.#database = database
  }

  /** @returns {Promise<Storage>} */
  static async open() {
    try {
      const request = indexedDB.open('bank')
      request.onupgradeneeded = () => request.result.createObjectStore(STORE)
      return new Storage(await resultOf(request))
    } catch (cause) {
      const message = 'This browser cannot store the key of a wallet. Allow site data, and reload.'
      throw new Error(message, { cause })
    }
  }

  /**
   * @param {string} name
   * @returns {Promise<any>}
   */
  get(name) {
    return resultOf(this.#database.transaction(STORE).objectStore(STORE).get(name))
  }

  /**
   * Replaces a value atomically, and returns the new one once it is on disk.
   * @template T
   * @param {string} name
   * @param {(old: any) => T} change
   * @returns {Promise<T>}
   */
  update(name, change) {
    return new Promise((resolve, reject) => {
      const transaction = this.#database.transaction(STORE, 'readwrite', { durability: 'strict' })
      const store = transaction.objectStore(STORE)
      transaction.onabort = () => reject(transaction.error)
      const old = store.get(name)
      old.onsuccess = () => {
        const value = change(old.result)
        store.put(value, name)
        transaction.oncomplete = () => resolve(value)
      }
    })
  }
}
