# build.py adds the pages and the navigation.
site_name: Vedette manual
use_directory_urls: false # file:// does not open a directory's index.html
theme:
  name: material
  custom_dir: theme
  font: false # the theme would download its fonts
  features: [navigation.tabs, search.highlight]
extra: {homepage: index.html}
extra_css: [assets/site.css]
plugins:
  - search:
      separator: '[\s,:=()\[\]"/|]+' # not the hyphen, so that a directive is one word
