// Headless Chromium, and whether what it shows can be read.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import axe from 'axe-core'
import { chromium } from 'playwright-core'
import { REPOSITORY } from './environment.js'

const SCREENS = { desktop: 1120, phone: 320 }

/** A name of this machine that is no secure context. */
export const INSECURE_HOST = 'insecure.example'

export function launch() {
  const args = ['--no-proxy-server', `--host-resolver-rules=MAP ${INSECURE_HOST} 127.0.0.1`]
  return chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args })
}

/** Checks every screen in both colour schemes, with all details unfolded. */
export async function checkLooks(page) {
  await page.evaluate(axe.source)
  for (const [screen, width] of Object.entries(SCREENS)) {
    await page.setViewportSize({ width, height: 700 })
    for (const colorScheme of ['light', 'dark']) {
      await page.emulateMedia({ colorScheme })
      if (process.env.BYZANTINE_REWRITE === '1') await shoot(page, `${screen}-${colorScheme}`)
      await page.evaluate(unfold, true)
      assert.deepEqual(await page.evaluate(layoutFaults), [])
      assert.deepEqual(await page.evaluate(accessibilityFaults), [])
      await page.evaluate(unfold, false)
    }
  }
}

/** What axe finds in any page, as it looks now. */
export async function axeFaults(page) {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source)
  return page.evaluate(accessibilityFaults)
}

async function shoot(page, name) {
  const input = await page.screenshot({ fullPage: true, caret: 'initial' })
  const small = execFileSync('pngquant', ['--nofs', '--strip', '48', '-'], { input })
  writeFileSync(`${REPOSITORY}/docs/guides/gateway-page/${name}.png`, small)
}

// What follows runs in the page.

function unfold(open) {
  for (const details of document.querySelectorAll('details')) details.open = open
}

function layoutFaults() {
  const all = (selector) => [...document.querySelectorAll(selector)].filter((it) => it.clientWidth)
  const overflowing = all(':not(input)').filter((it) => it.scrollWidth > it.clientWidth)
  const edges = [
    ['h1, main > :first-child section, footer', 'left'],
    ['#steps li > :last-child', 'left'],
    ['.row :is(input, select)', 'top'],
    ['.row :is(input, select)', 'bottom'],
  ]
  const isRagged = ([selector, edge]) =>
    new Set(all(selector).map((it) => it.getBoundingClientRect()[edge])).size !== 1
  return [...overflowing.map((it) => it.cloneNode().outerHTML), ...edges.filter(isRagged)]
}

/** A contrast that axe cannot work out counts as a fault, but in fields that scroll. */
async function accessibilityFaults() {
  const { violations, incomplete } = await window.axe.run({
    preload: false,
    resultTypes: ['violations', 'incomplete'],
  })
  const named = (rules) => rules.flatMap(({ id, nodes }) => nodes.map((it) => `${id}: ${it.html}`))
  return [...named(violations), ...named(incomplete).filter((it) => !it.includes('<textarea'))]
}
