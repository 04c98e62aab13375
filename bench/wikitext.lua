-- `pandoc lua wikitext.lua FROM TO`: convert the Markdown pages that standard input names, one a line, to wikitext.
-- A page is named by its path without the suffix. Pictures and the colours of code are left out.

local function resolved(page, target)
  local parts = {}
  for part in (page .. "/../" .. target):gmatch("[^/]+") do
    if part == ".." then
      table.remove(parts)
    elseif part ~= "." then
      table.insert(parts, part)
    end
  end
  return table.concat(parts, "/")
end

local number = 0
for page in io.lines() do
  local from <close> = assert(io.open(arg[1] .. "/" .. page .. ".md"))
  local text = from:read("a"):gsub("^\u{feff}", ""):gsub("^%-%-%-\r?\n.-\n%-%-%-\r?\n", "")
  local document = pandoc.read(text, "gfm-yaml_metadata_block"):walk({
    Image = function(picture) return picture.caption end,
    CodeBlock = function(code) return pandoc.CodeBlock(code.text) end,
    Link = function(link)
      local path, anchor = link.target:match("^([^:#]*)%.md(#?.*)$")
      if path then
        link.target = resolved(page, path) .. anchor
      elseif not link.target:match("^#") and not link.target:match("^%a+:") then
        return link.content
      end
      return link
    end,
  })
  local to <close> = assert(io.open(arg[2] .. "/" .. number, "w"))
  to:write(pandoc.write(document, "mediawiki"))
  number = number + 1
end
