export { Epochs, type EpochSource } from './byzantine.js'
