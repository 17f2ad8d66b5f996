// A wallet's owner at the page, in a browser profile of their own.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { axeFaults } from '../../../../clients/js/test/support/browser.js'
import { FULL } from '../../../../clients/js/test/support/environment.js'

const WIDTHS = { desktop: 1120, phone: 320 }
const LOOKS = ['desktop-light', 'phone-dark', ...(FULL ? ['desktop-dark', 'phone-light'] : [])]
const PATIENCE_MS = 120_000

export class Owner {
  /** `prepare` gets the page before it loads. */
  static async visit(t, browser, gateway, prepare) {
    const context = await browser.newContext({ permissions: ['clipboard-read', 'clipboard-write'] })
    context.setDefaultTimeout(PATIENCE_MS)
    const [page, errors] = [await context.newPage(), []]
    page.on('pageerror', (error) => errors.push(error))
    page.on('console', (line) => /Content Security/.test(line.text()) && errors.push(line.text()))
    t.after(async () => {
      await context.close()
      assert.deepEqual(errors, [])
    })
    await page.addInitScript(unreliableNetwork)
    await prepare?.(page)
    await page.goto(`${gateway}/`)
    return Object.assign(new Owner(), { page })
  }

  /** Waits until a visible element has this text, and returns all of its text. */
  async sees(selector, hasText) {
    const found = this.page.locator(selector).filter({ hasText, visible: true }).first()
    return found.textContent().catch(async (cause) => {
      const shown = await this.page.innerText('body')
      throw new Error(`${selector} does not show ${hasText}:\n${shown}`, { cause })
    })
  }

  /** Returns to the tab, which makes the page refresh without its usual delay. */
  comeBack() {
    return this.page.evaluate(() => dispatchEvent(new Event('focus')))
  }

  address() {
    return this.sees('#address', '@')
  }

  async key() {
    return (await this.address()).split('@')[0]
  }

  async order(receiver, amount) {
    await this.page.getByLabel('Receiver').fill(receiver)
    await this.page.getByLabel('Amount').fill(amount)
    await this.page.getByRole('button', { name: 'Send order' }).dblclick()
  }

  press(name) {
    return this.page.getByRole('button', { name, exact: true }).click()
  }

  async rename(nickname) {
    await this.page.getByLabel('Nickname').fill(nickname)
    await this.press('Save')
  }

  /** Sets what `unreliableNetwork` does, also after a reload. */
  interfere(faults) {
    return this.page.evaluate((text) => (sessionStorage.faults = text), JSON.stringify(faults))
  }

  /** Changes members of a value that the page has stored. */
  edit(name, members) {
    const change = async ([name, members]) => {
      const storage = await (await import('/page/storage.js')).Storage.open()
      await storage.update(name, (value) => ({ ...value, ...members }))
    }
    return this.page.evaluate(change, [name, members])
  }

  /** Checks both screens in both color schemes. `$BYZANTINE_SHOTS` is a directory for pictures. */
  async checkLooks(name) {
    const { page } = this
    for (const look of LOOKS) {
      const [screen, colorScheme] = look.split('-')
      await page.setViewportSize({ width: WIDTHS[screen], height: 700 })
      await page.emulateMedia({ colorScheme })
      await shoot(page, `${name}-${look}`)
      assert.deepEqual(await page.evaluate(overflowing), [])
      assert.deepEqual(await axeFaults(page), [])
    }
  }
}

async function shoot(page, name) {
  const directory = process.env.BYZANTINE_SHOTS
  if (!directory) return
  mkdirSync(directory, { recursive: true })
  await page.screenshot({ path: `${directory}/${name}.png`, fullPage: true, caret: 'initial' })
}

// What follows runs in the page.

function overflowing() {
  const all = [...document.querySelectorAll(':not(input, select)')]
  const wide = all.filter((it) => it.clientWidth && it.scrollWidth > it.clientWidth)
  return wide.map((it) => it.cloneNode().outerHTML)
}

/**
 * A proxy that answers the requests that match a pattern with an error of its own: `drop` before
 * the bank gets them, and `lose` afterwards. Those that match `hold` wait until it is lifted.
 */
function unreliableNetwork() {
  const send = window.fetch
  window.fetch = async (url, init) => {
    const suffers = (fault) => {
      const pattern = JSON.parse(sessionStorage.faults ?? '{}')[fault]
      return pattern && new RegExp(pattern).test(`${init?.method} ${url}`)
    }
    while (suffers('hold')) await new Promise((resolve) => setTimeout(resolve, 50))
    const response = suffers('drop') ? undefined : await send(url, init)
    return response && !suffers('lose') ? response : new Response('', { status: 403 })
  }
}
