"""Parts that many views use: wording, icons, paging, trees and the sidebar."""
