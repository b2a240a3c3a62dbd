-- Writes the reference and the manual as HTML pages that need no other files. `make` runs this at the top of the source
-- tree. cmark-gfm converts the Markdown, and this file adds the anchors, the links between pages and the navigation.
local html = require "reports.html"
local list = require "reports.list"
local manual = require "reports.api.manual"
local native = require "native"
local reference = require "reports.api.reference"

local site = {}

-- The files that `make install` installs with the manual. A link to any other file becomes plain text.
local INSTALLED = { "^docs/", "^LICENSE$", "^scenarios/[^/]*%.lua$" }
-- Stands for "<" during the conversion, so that text such as <node> is not taken for a tag.
local LESS_THAN = "\u{2E02}"

local function quoted(word) return "'" .. word:gsub("'", [['\'']]) .. "'" end

local function write(path, text)
  assert(os.execute("mkdir -p " .. quoted(path:match("(.*)/"))))
  assert(assert(assert(io.open(path, "w")):write(text)):close())
end

local function convert(markdown, scratch_path)
  write(scratch_path, (markdown:gsub("\n<!%-%-.-%-%->", "\n"):gsub("<", LESS_THAN)))
  local pipe = assert(io.popen("cmark-gfm --extension table <" .. quoted(scratch_path)))
  local body = pipe:read("a")
  if not pipe:close() then error("cmark-gfm failed", 0) end
  return (body:gsub(LESS_THAN, "&lt;"))
end

-- Also returns the page's title, and a link to each of its sections.
local function with_anchors(body)
  local used, sections, title = {}, {}, nil
  body = body:gsub("<h(%d)>(.-)</h%d>", function(level, heading)
    local id = heading:match(" {#(%S+)}$")
    heading = heading:gsub(" {#%S+}$", "")
    local text = heading:gsub("<.->", "")
    id, title = id or manual.anchor(text:gsub("&%w+;", ""), used), title or text
    if level == "2" then sections[#sections + 1] = html.a { href = "#" .. id, html.raw(text) } end
    return ('<h%s id="%s">%s</h%s>'):format(level, id, heading, level)
  end)
  return body, title, sections
end

local function resolve(base, path)
  local parts = {}
  for part in (base .. path):gmatch("[^/]+") do
    if part == ".." then table.remove(parts) elseif part ~= "." then table.insert(parts, part) end
  end
  return table.concat(parts, "/")
end

local function path_to_top(page) return (page.name:gsub("[^/]", ""):gsub("/", "../")) end

-- Returns the address that a link or a picture gets, or nil. Copies the file if it is not a page.
local function relocate(target, page, directory)
  local path, anchor = target:match("([^#]*)(.*)")
  if path == "" or path:find("^%a+:") then return target end
  if path:find("^/") then return path_to_top(page) .. target:sub(2) end
  path = resolve(page.base, path)
  if path:find("%.md$") then return path_to_top(page) .. path:gsub("md$", "html") .. anchor end

  local content = list.find(INSTALLED, function(pattern) return path:find(pattern) end) and manual.read(path)
  if not content then return nil end
  if not path:find("^docs/pictures/") then path = path .. ".txt" end -- or a browser would offer to download it
  write(directory .. "/" .. path, content)
  return path_to_top(page) .. path
end

local function write_page(page, menu, directory)
  local path, top = ("%s/%s.html"):format(directory, page.name), path_to_top(page)
  local body, title, sections = with_anchors(convert(page.markdown, path))
  body = body:gsub('<a href="([^"]*)"[^>]*>(.-)</a>', function(target, text)
    local address = relocate(target, page, directory)
    return address and ('<a href="%s">%s</a>'):format(address, text) or text
  end):gsub('<img src="([^"]*)"', function(target)
    return ('<img src="%s"'):format(relocate(target, page, directory) or target)
  end)

  write(path, "<!DOCTYPE html>\n" .. tostring(html.html { lang = "en",
    html.head { html.meta { charset = "utf-8" }, html.meta { name = "viewport", content = "width=device-width" },
      html.title { html.raw(title or ""), " - harrow" },
      html.style(html.raw(native.embedded("reports/api/site.css"))) },
    html.body {
      html.header { html.b("harrow " .. native.version),
        list.map(menu, function(item) return html.a { href = top .. item.name .. ".html", item.title } end) },
      html.nav(sections), html.main(html.raw(body)) },
  }) .. "\n")
end

function site.write(all)
  local generated, linked_lines = reference.pages(all), reference.linked_lines()
  local menu = list.flat { { { name = "docs/README", title = "Manual" } }, generated }
  for _, path in ipairs(list.flat { { "README.md", "CHANGELOG.md", "CONTRIBUTING.md" }, all.pages }) do
    write_page({ name = path:match("(.*)%.md$"), base = path:match(".*/") or "",
      markdown = assert(manual.read(path), path):gsub("[^\n]+", linked_lines) }, menu, all.directory)
  end
  for _, page in ipairs(generated) do -- the index comes last, so `make` sees it only if all pages are there
    write_page({ name = page.name, base = "docs/reference/", markdown = page.markdown }, menu, all.directory)
  end
  return ""
end

return site
