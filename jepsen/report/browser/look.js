// Opens the pages of failed runs in a browser, in windows of several sizes, and checks what a person needs of them. Prints a line of JSON
// for each check: its name, and what is wrong, if anything.
//
//	node look.js '{"url": "http://127.0.0.1:8750", "browser": "/usr/bin/chromium", "runs": [{"folder": "...", "sentence": "..."}]}'

import { chromium } from 'playwright-core'

const { url, browser: executablePath, runs } = JSON.parse(process.argv[2])
const windows = { wide: [1920, 1080], laptop: [1280, 800], phone: [390, 844] }
const quiet = ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync']

const browser = await chromium.launch({ executablePath, args: quiet, chromiumSandbox: process.getuid() !== 0 })
for (const [name, [width, height]] of Object.entries(windows)) {
  const context = await browser.newContext({ viewport: { width, height }, isMobile: width < 600, colorScheme: name === 'wide' ? 'dark' : 'light' })
  await look(context, `${name}: list of runs`, url, listed)
  for (const run of runs) await look(context, `${name}: ${run.folder}`, of(run), explained, run, name)
  await look(context, `${name}: line of a history`, of(runs[0], 'history.jsonl?line=5#L5'), quoted)
  await context.close()
}
const context = await browser.newContext({ viewport: { width: 1280, height: 800 } })
for (const picture of ['latency', 'availability', 'rate', 'lag']) await look(context, picture, of(runs[0], `${picture}.svg`), labelled)
await look(context, 'timeline', of(runs.find((run) => run.timeline), 'timeline.html'), drawn)
await browser.close()

function of(run, file = '') {
  return `${url}/runs/${run.folder}/${file}`
}

// look opens a page of its own and tells everything that is wrong with it: what the check says, and what the browser complains of.
async function look(context, check, address, wrong, ...rest) {
  const page = await context.newPage()
  const faults = []
  page.on('console', (message) => { if (['error', 'warning'].includes(message.type())) faults.push(`console: ${message.text()}`) })
  page.on('pageerror', (error) => faults.push(`script: ${error.message}`))
  page.on('requestfailed', (request) => faults.push(`${request.url()}: ${request.failure()?.errorText}`))
  page.on('response', (response) => { if (response.status() >= 400) faults.push(`${response.url()}: ${response.status()}`) })
  try {
    await page.goto(address)
    faults.push(...await wrong(page, ...rest))
  } catch (error) {
    faults.push(error.message)
  }
  await page.close()
  console.log(JSON.stringify({ check, fault: faults.join('; ') }))
}

// seen says why a person who has just opened the page does not see an element whole.
async function seen(page, selector, text) {
  const found = page.locator(selector).first()
  if (await found.count() === 0) return [`there is no ${selector}`]
  const faults = []
  const box = await found.boundingBox()
  const { width, height } = page.viewportSize()
  if (!box || box.width < 1 || box.height < 1) faults.push(`${selector} has no size`)
  else if (box.x < 0 || box.y < 0 || box.x + box.width > width + 1 || box.y + box.height > height) faults.push(`${selector} is not in the first screen: ${JSON.stringify(box)}`)
  if (text && !(await found.textContent()).includes(text)) faults.push(`${selector} does not say "${text}"`)
  return faults
}

// fits says whether a page is wider than its window.
async function fits(page) {
  const [is, has] = await page.evaluate(() => [document.documentElement.scrollWidth, document.documentElement.clientWidth])
  const asked = page.viewportSize().width
  return is > asked || has > asked ? [`the page is ${Math.max(is, has)} wide in a window of ${asked}`] : []
}

async function listed(page) {
  const faults = []
  for (const run of runs) {
    const row = `tr:has(a[href="/runs/${run.folder}/"])`
    faults.push(...await seen(page, `${row} .verdict`, 'FAIL'), ...await seen(page, `${row} .sentence a`, run.sentence))
  }
  return [...faults, ...await fits(page)]
}

async function explained(page, run, window) {
  const faults = [...await seen(page, '.verdict', 'FAIL'), ...await seen(page, 'h1', run.sentence), ...await seen(page, '#guarantees .broken', 'BROKEN')]
  await page.locator('#guarantees a').first().click()
  faults.push(...await seen(page, '#first h2', 'The first violation'), ...await seen(page, '#first dd'))
  if (window !== 'phone') faults.push(...await seen(page, 'svg.swim .bar.decisive, svg.swim .badge.decisive')) // there the lanes are below, and can be pushed sideways
  faults.push(...await fits(page), ...await page.evaluate(() => {
    const faults = []
    const size = (element, name, width, height) => {
      const box = element.getBoundingClientRect()
      if (box.width < width || box.height < height) faults.push(`${name} is ${box.width} by ${box.height}`)
    }
    for (const lanes of document.querySelectorAll('svg.swim')) size(lanes, 'the picture of lanes', 300, 100)
    const pictures = document.querySelectorAll('.picture img')
    if (pictures.length !== 4) faults.push(`${pictures.length} pictures`)
    for (const picture of pictures) {
      size(picture, picture.alt, 300, 60)
      if (!picture.complete || picture.naturalWidth === 0) faults.push(`${picture.alt} did not load`)
    }
    return faults
  }), ...await labelled(page))
  return faults
}

// labelled says which labels of the pictures in a page are cut off at the picture's edge.
async function labelled(page) {
  return page.evaluate(() => {
    const labels = [...document.querySelectorAll('svg text')]
    if (labels.length === 0) return ['the picture says nothing']
    return labels.filter((label) => {
      const [edge, box] = [label.ownerSVGElement.getBoundingClientRect(), label.getBoundingClientRect()]
      return box.left < edge.left - 1 || box.right > edge.right + 1 || box.top < edge.top - 1 || box.bottom > edge.bottom + 1
    }).map((label) => `"${label.textContent}" is cut off`)
  })
}

async function quoted(page) {
  return [...await seen(page, 'pre.here'), ...await fits(page)]
}

// drawn is of a page that is wider than any window, and has a link to where the violation is.
async function drawn(page) {
  await page.locator('#jump-link').click()
  await page.waitForFunction(() => {
    const box = document.querySelector('.linearization-invalid.linearization-point').getBoundingClientRect()
    return box.left > 0 && box.right < innerWidth && box.bottom < innerHeight
  })
  return []
}
