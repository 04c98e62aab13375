"""The signed record: its encoding, ids, limits, payload trees and sealing. Start at `model`."""
