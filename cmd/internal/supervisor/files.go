package supervisor

import (
	"github.com/ticketing-go/ticketing/gate/gatedir"
)

// givenFiles returns the record from which a backup of dir tells which files it lacks.
func (cfg *Config) givenFiles(dir gatedir.Dir) *gatedir.Files {
	files := new(gatedir.Files)
	if cfg.Calendar != "" {
		files.Calendar = dir.Relative(cfg.Calendar)
	}
	for _, path := range cfg.OtherFiles {
		files.Others = append(files.Others, dir.Relative(path))
	}
	return files
}
