export { verifyRead } from './byzantine.js'
